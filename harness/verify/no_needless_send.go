package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Without this check, a mail server that deduplicates would hide a system that sends every email ten times.
var noNeedlessSend = Check{
	Name:      "no-needless-send",
	Statement: "An email is sent again only if every earlier attempt was rejected, or its outcome could not be known or recorded. Duplicates that the mail server dropped count too.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			var dots []*evidence.Attempt
			for _, a := range m.Attempts {
				if a.DotAt > 0 {
					dots = append(dots, a)
				}
			}
			r.Looked(1)
			slices.SortStableFunc(dots, byDot)
			for i := 1; i < len(dots); i++ {
				if a := settledBefore(e.excuses, m, dots[:i], dots[i]); a != nil {
					r.Slowed(e.excuses.unrecorded(m, a, min(a.From, dots[i].From)), m.Key, "attempt %d was sent, although nothing kept the system from knowing and recording the outcome of attempt %d (%s)%s",
						dots[i].ID, a.ID, replyOf(a), e.excuses.stoppedDuring(m, a))
				}
			}
		}
	},
}

// settledBefore returns an attempt that the system knew, or should have known,
// to be accepted when it sent the later one. An attempt without a reply counts: a
// sender that hangs up before its time limit chose not to know.
func settledBefore(excuses *outcomeExcuses, m *Mail, earlier []*evidence.Attempt, later *evidence.Attempt) *evidence.Attempt {
	if excuses.dotWasOnItsWay(later) {
		return nil
	}
	for _, a := range earlier {
		if refused(a) || a.To > later.DotAt && !a.PeerGone { // it may still be in progress
			continue
		}
		// The later attempt may rightly begin before the earlier one ends. But it must not write its
		// dot afterwards.
		until := max(later.From, a.To)
		if excuses.unresolved(m, a, until) == "" {
			return a
		}
	}
	return nil
}
