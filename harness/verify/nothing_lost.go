package verify

import "mailproof/harness/evidence"

var nothingLost = Check{
	Name:      "nothing-lost",
	Statement: "Every confirmed email is delivered, cancelled on request, or visible to an operator with an alert: as DEAD, UNKNOWN, EXPIRED, a dead outbox event or a parked event. An email that waits while nothing handles it is lost.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			switch m.Asked() {
			case evidence.OpOK:
				r.Looked(1)
			case evidence.OpUnknown:
				// The confirmation took effect only if it left a row.
				if len(m.Rows) == 0 && len(m.Outbox) == 0 {
					continue
				}
				r.Looked(1)
			default:
				continue
			}
			if lost, why := e.losses.lost(m); lost {
				r.Slowed(e.losses.stillOnItsWay(m), m.Key, "confirmed and not delivered: %s", why)
			}
		}
	},
}
