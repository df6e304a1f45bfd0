package verify

var sentIsTrue = rule{
	name:      "sent-is-true",
	statement: "SENT means that the customer has the email. CANCELLED, DEAD and EXPIRED mean that the customer does not have it.",
	check: func(e *Evidence, r *report) {
		e.mails(func(m *Mail) {
			if len(m.Rows) == 0 {
				return
			}
			r.looked(1)
			copies := len(m.Copies())
			switch m.State() {
			case sent:
				if !m.Delivered() && !m.discarded() {
					r.breach(m.Key, "the row says SENT, and the ledger holds no copy")
				}
			case cancelled, dead, expired:
				if copies > 0 {
					r.breach(m.Key, "the row says %s, and the customer has %d copies", m.State(), copies)
				}
				return
			}
			// A replay hides this from the final state, and sends a second copy.
			for i := range m.Transitions {
				if tr := &m.Transitions[i]; tr.To == stDead && tr.From != stDead && copies > 0 && m.Copies()[0].DotAt < tr.At {
					r.breach(m.Key, "the row became DEAD when the customer had a copy (commit %d)", tr.Order)
				}
			}
		})
	},
}
