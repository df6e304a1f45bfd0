package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestBesideALogReaderEachTransitionToUnknownNeedsItsOwnCause(t *testing.T) {
	t.Parallel()
	sentAgain := func(m *mail) *mail {
		m.w.pass(time.Second)
		return m.arrives().claimed(worker)
	}
	for name, c := range map[string]struct {
		story func(m *mail)
		want  verify.Verdict
	}{
		"a lost reply":          {func(m *mail) { m.try(lost250).unknown() }, verify.Pass},
		"two lost replies":      {func(m *mail) { sentAgain(m.try(lostBeforeStored).unknown()).try(lost250).unknown() }, verify.Pass},
		"a reply that arrived":  {func(m *mail) { m.try().unknown() }, verify.Fail},
		"only an earlier cause": {func(m *mail) { sentAgain(m.try(lostBeforeStored).unknown()).try().unknown() }, verify.Fail},
		"only a later cause":    {func(m *mail) { sentAgain(m.try(refuse("451 later")).unknown()).try(lost250).unknown() }, verify.Fail},
	} {
		for reader, want := range map[string]verify.Verdict{"true": c.want, "": verify.Pass} {
			w := newWorld("at-most-once", "plain")
			w.meta.Invariants = []string{"unknown-justified"}
			w.meta.Params[evidence.ParamPostfixLog] = reader
			w.mail("first").delivered()
			m := w.mail("b1").confirmed().claimed(worker)
			c.story(m)
			m.sent()
			res := w.rest().evaluate()
			require.Equal(t, want, res.Verdict, "%s, reader %q: %s", name, reader, explain(res))
		}
	}
}
