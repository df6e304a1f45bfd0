package verify

import "mailproof/harness/evidence"

var campaignDelivered = Check{
	Name:      "campaign-delivered",
	Statement: "Every email of the campaign is delivered. Under at-most-once, only those that a killed process held may stay undelivered.",
	needs:     needsWAL,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		var undelivered int
		var example string
		during := e.Mails.Lifetime("")
		for _, m := range e.Mails.All {
			if !isMarketing(m) {
				continue
			}
			r.Looked(1)
			if !e.Ending.undelivered(m) {
				continue
			}
			undelivered++
			if !m.givenUp() {
				during = evidence.Span{}
			}
			if _, held := killedHolder(e.processes, e.rows, m); !held {
				example = m.Key
			}
		}
		if excused := heldAtKills(e, isMarketing); undelivered > excused {
			r.Slowed(during, example, "%d marketing emails were not delivered, and the kills excuse %d", undelivered, excused)
		}
	},
}
