package search

import (
	"math/rand/v2"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// afterSending is a fault of [faults.GroupAfterSending], and the state that it meets. Attempts stop failing before
// the last customer, because the proof that an email was not stored takes longer than a lease.
func afterSending(name string) (state string, f runner.Scheduled) {
	f = runner.Scheduled{Name: name, When: "PENDING", Lasts: runner.Duration(8 * time.Second)}
	switch k := kind(name); {
	case k.Needs&faults.NeedsUnknown != 0:
		f.When, f.Lasts = "UNKNOWN", runner.Duration(3*time.Second)
		return f.When, f
	case k.Breaks(evidence.SMSProvider):
		f.Lasts = 0 // it ends when each of its answers was given
	case k.Effect == evidence.Rejects:
		f.Share = 0.05
	case k.Breaks(evidence.MailServer):
		f.Share, f.Lasts = 0.25, runner.Duration(6*time.Second)
	}
	return "PENDING", f
}

// reconcile lets the system read the mail server's log where a fault needs that, and under at-most-once
// over HTTP. Over SMTP it is every second schedule with few faults and no marketing: the others keep their
// UNKNOWN emails, so that the checks ask for their cause.
func reconcile(r *rand.Rand, s *runner.Schedule) {
	if s.Faults.Needs(faults.NeedsList) {
		s.Reconcile, s.Marketing, s.OneSender = runner.ByList, 0, true
		return
	}
	mustRead := s.Faults.Needs(faults.NeedsReports) || s.Variant == "at-most-once-http"
	mayRead := s.Variant == "at-most-once" && s.Marketing == 0 && len(s.Faults) < 4
	if mustRead || (mayRead && r.IntN(2) == 0) {
		s.Reconcile, s.Marketing = runner.ByLog, min(s.Marketing, smallFlood)
	}
}
