package verify

import "mailproof/harness/evidence"

var duplicatesExplained = Check{
	Name:      "duplicates-explained",
	Statement: "No customer gets an email twice. Only plain SMTP under policy at-least-once may leave a duplicate, and each needs an earlier attempt whose outcome could not be known or recorded.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			copies := m.Copies()
			r.Looked(1)
			if len(copies) < 2 {
				continue
			}
			if !e.config.mayDuplicate(m) {
				r.Breach(m.Key, "%d copies were kept; under policy %s and a %s mail server it may be 1", len(copies), e.config.policy(m), e.config.server(m))
				continue
			}
			checkExtraCopies(e.excuses, m, copies, r)
		}
	},
}

// checkExtraCopies demands a cause for each duplicate: the attempt before it was unresolved, or
// its own attempt was overtaken.
func checkExtraCopies(excuses *outcomeExcuses, m *Mail, copies []*evidence.Attempt, r *Report) {
	for i := 1; i < len(copies); i++ {
		before, extra := copies[i-1], copies[i]
		if excuses.explainsCopy(m, before, extra) {
			continue
		}
		r.Slowed(excuses.unrecorded(m, before, min(before.From, extra.From)), m.Key, "copy %d of %d (attempt %d) has no cause: no fault kept the system from knowing and recording the outcome of attempt %d before it (%s)%s",
			i+1, len(copies), extra.ID, before.ID, replyOf(before), excuses.stoppedDuring(m, before))
	}
}
