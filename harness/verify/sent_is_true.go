package verify

var sentIsTrue = Check{
	Name:      "sent-is-true",
	Statement: "SENT means that the customer has the email. CANCELLED, DEAD and EXPIRED mean that the customer does not have it.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if len(m.Rows) == 0 {
				continue
			}
			r.Looked(1)
			copies := len(m.Copies())
			switch m.State() {
			case sent:
				if !m.Delivered() && !m.discarded() {
					r.Breach(m.Key, "the row says SENT, and the ledger holds no copy")
				}
			case cancelled, dead, expired:
				if copies > 0 {
					r.Breach(m.Key, "the row says %s, and the customer has %d copies", m.State(), copies)
				}
				continue
			}
			// A replay hides this from the final state, and sends a second copy.
			for i := range m.Transitions {
				if tr := &m.Transitions[i]; tr.To == stDead && tr.From != stDead && copies > 0 && m.Copies()[0].DotAt < tr.At {
					r.Breach(m.Key, "the row became DEAD when the customer had a copy (commit %d)", tr.Order)
				}
			}
		}
	},
}
