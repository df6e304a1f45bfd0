package verify

import "time"

// cancelLimit is how long a cancellation may take from the customer's answer to notifyd, without an obstacle.
const cancelLimit = 15 * time.Second

// cancelIsPrompt counts from the answer that the customer got, so it also sees a notifyd that stops reading.
// Its clock stands still while an obstacle is in the cancellation's way: see event_path.go.
var cancelIsPrompt = Check{
	Name:      "cancel-is-prompt",
	Statement: "No message that is not urgent is claimed more than 15 s after its cancellation was acknowledged. That time leaves out only what the evidence shows between the answer and notifyd: a stopped relay, server or queue, a dead owner of a partition, a rebalance, a row that cannot be changed, or a backlog that the message's own event has not passed.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			cancel := m.cancelAcknowledged()
			if cancel == nil || m.terms.Urgent {
				continue
			}
			r.Looked(1)
			for i := range m.Transitions {
				if tr := &m.Transitions[i]; tr.claim && reportLateClaim(e.rows, e.events, m, tr, cancel.Return, r) {
					break
				}
			}
		}
	},
}

// reportLateClaim reports the claim if it came too long after the acknowledgement, and says whether it did.
func reportLateClaim(rows *rowLog, events *eventPath, m *Mail, claim *Transition, acknowledged int64, r *Report) bool {
	claimed := rows.began(claim)
	after := time.Duration(claimed - acknowledged)
	if after <= cancelLimit {
		return false
	}
	heldUp := events.cancelHeldUp(m, acknowledged, claimed)
	if after-heldUp <= cancelLimit {
		return false
	}
	r.Missed(acknowledged, claimed, m.Key, "claimed %s after its cancellation had been acknowledged (commit %d); the limit is %s, and faults and backlogs explain %s more",
		after.Round(time.Millisecond), claim.Order, cancelLimit, heldUp.Round(time.Millisecond))
	return true
}
