package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// The customer may have the email, so "failed" is not true. The first releases said it all the same.
func TestReplayedEmailWithAnUnknownOutcomeIsPending(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status, reportsReplays string
		passes                 bool
	}{{"pending", "true", true}, {"failed", "true", false}, {"failed", "", true}} {
		w := newWorld("at-most-once", "plain")
		w.meta.Params[evidence.ParamReportsReplays] = c.reportsReplays
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).dead()
		m.op("replay", evidence.OpOK)
		m.change(map[string]string{"status": "PENDING", "attempt_limit": "4"})
		m.letters = 0
		m.claimed("notifyd-1.w1").try(lostBeforeStored).unknown()
		w.mail("b2").delivered()
		reports(c.status)(w.rest())
		if c.passes {
			requirePass(t, w.evaluate())
		} else {
			require.Contains(t, foundBy(w.evaluate()), "reported-status-is-true")
		}
	}
}
