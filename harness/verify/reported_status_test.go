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

func TestReportedStatusCoversEverySending(t *testing.T) {
	t.Parallel()
	bounces := func(a *evidence.Attempt) { a.Fault = "lifecycle:bounce" }
	arrives := func(m *mail) { m.delivered() }
	returns := func(m *mail) { m.confirmed().claimed("notifyd-1.w1").try(bounces).sent() }
	expires := func(m *mail) { m.tooOld() }
	unknown := func(m *mail) { m.confirmed().claimed("notifyd-1.w1").try(lostBeforeStored).unknown() }
	for name, c := range map[string]struct {
		first, second func(*mail)
		right, wrong  string
	}{
		"the copy of a bounced email arrives":  {returns, arrives, "sent", "bounced"},
		"the copy of an expired email arrives": {expires, arrives, "sent", "failed"},
		"only the copy bounces":                {arrives, returns, "sent", "bounced"},
		"both bounce":                          {returns, returns, "bounced", "failed"},
		"the copy may have arrived":            {expires, unknown, "pending", "cancelled"},
	} {
		w := newWorld("at-most-once", "plain")
		first, second := w.mail("b1"), w.mail("b1:resend:1")
		c.first(first)
		c.second(second)
		w.rest()
		delete(w.final.Reported, second.key)
		reports(c.right)(w)
		require.NotContains(t, foundBy(w.evaluate()), "reported-status-is-true", name)
		reports(c.wrong)(w)
		require.Contains(t, foundBy(w.evaluate()), "reported-status-is-true", name)
	}
}
