package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// shopEmail is an email that nobody has requested yet, in a run with the checks of SQL.
func (w *world) shopEmail() *mail {
	w.meta.Invariants = []string{"transactions-are-kept", "commit-is-prompt", "delay-is-honoured"}
	w.mail("b1").delivered()
	m := w.mail("n1")
	m.key = "request:n1"
	return m
}

// inSQL is a call with this answer, or one that is rolled back if it has none.
func (m *mail) inSQL(name, answer string, sendAfter time.Duration) *mail {
	o := m.op(evidence.OpNotify, evidence.OpOK)
	o.Name, o.Booking, o.Answer, o.Terms.Way = name, "", answer, evidence.BySQL
	if answer == "" {
		o.Outcome, o.RolledBack = evidence.OpFail, true
	}
	if sendAfter > 0 {
		o.Terms.SendAfter = m.w.wall().Add(sendAfter)
	}
	return m
}

func (w *world) requestedInSQL(sendAfter time.Duration) *mail {
	return w.shopEmail().inSQL(evidence.OpNotify, "requested", sendAfter).arrives()
}

func (m *mail) sentAfter(d time.Duration) *mail { return m.after(d).claimed(worker).try().sent() }

func goldensOfTransactions() []golden {
	kept := func(text string, build func(w *world)) golden {
		return golden{invariant: "transactions-are-kept", name: text, mode: hold, text: text, build: build}
	}
	return []golden{
		kept("no request of it was committed", func(w *world) { w.shopEmail().inSQL(evidence.OpNotify, "", 0).arrives().sentAfter(0) }),
		kept("no cancellation of it was committed", func(w *world) { w.requestedInSQL(0).inSQL("cancel", "", 0).cancelledSilently() }),
		kept("the manual has no such answer", func(w *world) { w.requestedInSQL(0).inSQL(evidence.OpReplace, "done", 0).sentAfter(0) }),
		kept("an earlier request had been committed", func(w *world) { w.requestedInSQL(0).inSQL(evidence.OpNotify, "requested", 0).sentAfter(0) }),
		kept("no earlier request had been committed", func(w *world) { w.shopEmail().inSQL(evidence.OpReplace, "replaced", 0).arrives().sentAfter(0) }),
		kept("no cancellation had been committed", func(w *world) { w.requestedInSQL(0).inSQL(evidence.OpReplace, "held", 0).sentAfter(0) }),
		kept("its cancellation had been committed", func(w *world) {
			m := w.requestedInSQL(0).inSQL("cancel", "cancelled", 0)
			m.cancelledSilently()
			m.inSQL(evidence.OpReplace, "replaced", 0)
		}),
		kept("an attempt had begun", func(w *world) {
			w.requestedInSQL(0).sentAfter(0).after(time.Second).inSQL(evidence.OpReplace, "replaced", 0)
		}),
		kept("still waited", func(w *world) { w.requestedInSQL(0).inSQL(evidence.OpReplace, "too-late", 0).sentAfter(time.Second) }),
		{invariant: "commit-is-prompt", name: "moved earlier in vain", mode: hold, text: "after it was committed and due", build: func(w *world) {
			w.requestedInSQL(10*time.Second).inSQL(evidence.OpReplace, "replaced", 0).sentAfter(10 * time.Second)
		}},
		{invariant: "delay-is-honoured", name: "moved later in vain", mode: hold, text: "before its send_after", build: func(w *world) {
			w.requestedInSQL(0).inSQL(evidence.OpReplace, "replaced", time.Minute).sentAfter(0)
		}},
	}
}

func TestOnlyACommittedReplacementMovesAnEmail(t *testing.T) {
	t.Parallel()
	w := newWorld(hold[0], hold[1])
	m := w.requestedInSQL(time.Hour).inSQL(evidence.OpReplace, "replaced", time.Second).inSQL(evidence.OpReplace, "", time.Hour)
	m.sentAfter(2*time.Second).inSQL(evidence.OpReplace, "too-late", time.Hour)
	w.rest()
	res := w.evaluate()
	require.Equal(t, verify.Pass, res.Verdict, explain(res))
}
