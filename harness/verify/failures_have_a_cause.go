package verify

// A defective worker can fail every second attempt and still lose no email. Only the cause of
// each failure shows the defect.
var failuresHaveACause = Check{
	Name:      "failures-have-a-cause",
	Statement: "An attempt fails only for a cause from outside. The mail server rejected it or lost its reply, or a fault affected its process or the database meanwhile.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for _, c := range m.claims() {
				r.Looked(1)
				switch c.next {
				case stFailed, stSending, stCancelled: // DEAD and UNKNOWN have rules of their own
					if e.failures.cause(m, c) == "" {
						r.Slowed(c.held(), m.Key, "%s, and nothing from outside made it fail", e.rows.describe(c))
					}
				case stPending: // on a busy machine, a worker can stand still for long enough to be taken for dead
					if e.rows.isEarlyAbsence(c.settled) && e.failures.cause(m, c) == "" {
						r.Missed(c.At, c.end, m.Key, "%s, and nothing from outside had stopped its worker", e.rows.describe(c))
					}
				}
			}
		}
	},
}
