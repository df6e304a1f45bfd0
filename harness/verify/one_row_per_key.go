package verify

var oneRowPerKey = Check{
	Name:      "one-row-per-key",
	Statement: "However often its event arrives, an email has one row (AC1).",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if len(m.Rows)+len(m.Transitions) == 0 {
				continue
			}
			r.Looked(1)
			if n := max(len(m.Rows), m.rowsMade()); n > 1 {
				r.Breach(m.Key, "%d rows were made for one key", n)
			}
		}
	},
}
