package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Each history is wrong for a snapshot. Only some can come from a correct system that works while it is read.
func TestSourcesOfABusySystemAreOfDifferentMoments(t *testing.T) {
	t.Parallel()
	const worker = "notifyd-1.w1"
	for name, c := range map[string]struct {
		busy  verify.Verdict
		build func(*world, *mail)
	}{
		"row inserted after the table was read": {verify.Undecided, func(w *world, m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed()
			w.rest()
			m.arrives()
		}},
		"reconciled after the table was read": {verify.Undecided, func(w *world, m *mail) {
			m.confirmed().claimed(worker).try(lost250).unknown()
			w.rest().final.Reported[m.key] = "sent"
			m.change(map[string]string{"status": "SENT"})
		}},
		"claimed after the log had ended": {verify.Undecided, func(w *world, m *mail) {
			m.confirmed()
			w.rest()
			m.claimed(worker).try()
			w.records = append(w.records[:len(w.records)-2], w.records[len(w.records)-1])
		}},
		"status in transit": {verify.Undecided, func(w *world, m *mail) {
			m.delivered()
			w.rest().final.Reported[m.key] = "pending"
		}},
		"request in transit": {verify.Undecided, func(w *world, m *mail) {
			m.op(evidence.OpNotify, evidence.OpOK).Terms = evidence.Terms{Way: evidence.ByKafka}
			w.rest()
		}},
		"message in a queue":        {verify.Undecided, func(w *world, _ *mail) { w.rest().final.Queues[0].Messages = 1 }},
		"dead letter being removed": {verify.Undecided, func(w *world, _ *mail) { w.rest().final.Queues[2].Messages = 1 }},
		"false status": {verify.Fail, func(w *world, m *mail) {
			m.delivered()
			w.rest().final.Reported[m.key] = "cancelled"
		}},
		"loss": {verify.Fail, func(w *world, m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed()
			w.rest()
		}},
		"duplicate during the reading": {verify.Fail, func(w *world, m *mail) {
			m.delivered()
			w.rest()
			m.try()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-most-once", "plain")
			w.mail("b0").delivered()
			c.build(w, w.mail("b1"))
			w.final.Wall = w.wall()
			require.Contains(t, []verify.Verdict{verify.Fail, verify.HarnessError}, w.evaluate().Verdict)
			w.final.Busy = true
			res := w.evaluate()
			require.Equal(t, c.busy, res.Verdict, explain(res))
		})
	}
}
