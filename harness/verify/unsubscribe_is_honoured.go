package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

var unsubscribeIsHonoured = Check{
	Name:      "unsubscribe-is-honoured",
	Statement: "Once a recipient's unsubscribe is acknowledged, no attempt of a marketing email to that address begins, whatever its campaign.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			i := slices.IndexFunc(m.Ops, func(o *evidence.Op) bool { return o.Name == evidence.OpUnsubscribe && o.Outcome == evidence.OpOK })
			if i >= 0 {
				r.Looked(1)
				checkUnsubscribed(e.clock, e.rows, e.delays, m, m.Ops[i].Return, r)
			}
		}
	},
}

// checkUnsubscribed needs a time limit only for an email that was due when its reader left: a claim
// that had begun by then may commit later.
func checkUnsubscribed(clock runClock, rows *rowLog, delays *delayCauses, m *Mail, left int64, r *Report) {
	first := slices.IndexFunc(m.Ops, asks)
	if len(m.Attempts) > 0 && first >= 0 {
		switch a := m.Attempts[0]; {
		case m.Ops[first].Call > left:
			r.Breach(m.Key, "attempt %d was made, although %s had unsubscribed before the campaign was submitted", a.ID, a.Recipient)
			return
		case clock.dueFrom(m, 0) > left+sameInstant:
			r.Breach(m.Key, "attempt %d was made, although %s had unsubscribed before the email was due", a.ID, a.Recipient)
			return
		}
	}
	for _, c := range m.claims() {
		if late := time.Duration(rows.requested(c) - left); late > claimInProgress && len(c.attempts) > 0 && !delays.workerAffected(left, c.At) {
			r.Missed(left, c.At, m.Key, "claimed and sent %s after its recipient's unsubscribe had been acknowledged (commit %d)", late.Round(time.Millisecond), c.Order)
			return
		}
	}
}
