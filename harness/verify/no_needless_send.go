package verify

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Without it a receiver that deduplicates would hide a system that sends every
// mail ten times.
var noNeedlessSend = rule{
	name:      "no-needless-send",
	statement: "An email is handed over again only when the outcome of every earlier attempt was a refusal, or could not be known or recorded. Duplicates that the mail server dropped count too.",
	check: func(e *Evidence, r *report) {
		e.mails(func(m *Mail) {
			var dots []*evidence.Attempt
			for _, a := range m.Attempts {
				if a.DotAt > 0 {
					dots = append(dots, a)
				}
			}
			r.looked(1)
			slices.SortStableFunc(dots, byDot)
			for i := 1; i < len(dots); i++ {
				if a := e.settledBefore(m, dots[:i], dots[i]); a != nil {
					r.breach(m.Key, "attempt %d was sent, although nothing kept the system from knowing and recording the outcome of attempt %d (%s)",
						dots[i].ID, a.ID, replyOf(a))
				}
			}
		})
	},
}

// settledBefore returns an attempt that the system knew, or should have known,
// to be accepted when it sent the later one. An attempt without a reply counts: a
// sender that hangs up before its time limit chose not to know.
func (e *Evidence) settledBefore(m *Mail, earlier []*evidence.Attempt, later *evidence.Attempt) *evidence.Attempt {
	if e.dotWasOnItsWay(later) {
		return nil
	}
	for _, a := range earlier {
		if refused(a) || a.To > later.DotAt && !a.PeerGone { // it may still be in progress
			continue
		}
		// An attempt that began before the other was over may have been claimed
		// in good faith; what it must not do is write the dot afterwards.
		until := max(later.From, a.To)
		if e.unsettled(m, a, until) == "" {
			return a
		}
	}
	return nil
}

// dotWasOnItsWay reports that the server may have read the dot long after it
// was written: the script did not read the body for a while, or the process
// that wrote it was dead by then. In all other cases the time of reading is,
// over loopback, the time of writing.
func (e *Evidence) dotWasOnItsWay(a *evidence.Attempt) bool {
	if strings.Contains(a.Fault, "body:") {
		return true
	}
	name, _ := e.death(a, a.From, a.DotAt)
	return name != ""
}
