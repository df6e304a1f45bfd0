package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestAnEmailMayBePostponedAfterThreeRecipientsOfItsDomainHaveFailed(t *testing.T) {
	t.Parallel()
	byRule := func(a *evidence.Attempt) { a.Fault = "dot:reply" }
	for name, c := range map[string]struct {
		failed  []string
		excused bool
	}{
		"two recipients":           {[]string{"a@customers.test", "b@customers.test"}, false},
		"three recipients":         {[]string{"a@customers.test", "b@customers.test", "c@customers.test"}, true},
		"one of two fails twice":   {[]string{"a@customers.test", "b@customers.test", "b@customers.test"}, false},
		"one is in another domain": {[]string{"a@customers.test", "b@customers.test", "c@other.test"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			for i, recipient := range c.failed {
				m := w.mail(simName(i))
				m.recipient = recipient
				m.confirmed().claimed(worker).try(refuseAfterDot("451 4.3.0 later"), byRule).failed()
			}
			w.mail("postponed").confirmed().claimed(worker).spared(time.Second)
			res := w.rest().evaluate()
			require.NotContains(t, foundBy(res), "well-formed-history", explain(res))
			require.Equal(t, c.excused, !slices.Contains(foundBy(res), "failures-have-a-cause"), explain(res))
		})
	}
}
