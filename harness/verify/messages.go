package verify

import "strings"

// Needless messages from a worker or the sweeper lose no email, so no other check finds them.
// But they can overload the broker.
var messagesHaveAReason = rule{
	name:      "messages-have-a-reason",
	statement: "Without a fault of a process, the database or the broker, an email causes one message for each attempt, and one more at most.",
	needs:     needsWAL,
	rare:      true, // nothing can be said where such a fault acted
	check: func(e *Evidence, r *report) {
		delivered := 0.0
		for name, n := range e.Final.Counters {
			if strings.Contains(name, "deliveries_total{") {
				delivered += n
			}
		}
		if e.messageLost(&Mail{}, e.Start, e.End) != "" {
			return
		}
		reasons := 0
		e.mails(func(m *Mail) {
			if len(m.Transitions) > 0 {
				reasons++
			}
			for i := range m.Transitions {
				if m.Transitions[i].claim {
					reasons++
				}
			}
		})
		r.looked(int(delivered))
		if int(delivered) > reasons {
			r.missed(e, e.Start, e.End, "", "the broker delivered %.0f messages, and all attempts and emails together explain %d", delivered, reasons)
		}
	},
}
