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

// Both tickets of a reopened booking hang at RCPT, so neither attempt has a key. One worker is killed, and the other
// gives up a second later.
func TestTheAttemptOfAKilledWorkerIsNotTakenForThatOfAnotherTicket(t *testing.T) {
	t.Parallel()
	w := twoOfEach()
	hangs := func(a *evidence.Attempt) {
		refuse("")(a)
		a.ReplyWritten = false
		a.Fault = "rcpt:hang"
	}
	first := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(hangs)
	second := w.mail("b1-reopened")
	second.key, second.recipient = first.key+":v2", first.address()
	second.confirmed().claimed("notifyd-2.w1").try(hangs)
	w.pass(time.Second).process("notifyd-1", "killed")
	first.lastTry.To = w.now
	second.lastTry.To = w.pass(time.Second).now
	second.failed().claimed("notifyd-2.w1").try().sent()
	first.op("cancel", evidence.OpOK)
	first.after(simLease).unknown()
	require.Empty(t, w.rest().findingsOf(t, "unknown-justified"))
}
