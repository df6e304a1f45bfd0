package search

import (
	"math/rand/v2"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/scenarios"
)

// afterSending is a fault of [faults.GroupAfterSending], and the state that it meets. Attempts fail only in
// the first seconds, because the proof that an email was not stored takes longer than a lease.
func afterSending(name string) (state string, f scenarios.Scheduled) {
	f = scenarios.Scheduled{Name: name, Lasts: scenarios.Duration(8 * time.Second)}
	switch k := kind(name); {
	case k.Needs&faults.NeedsUnknown != 0:
		f.When, f.Lasts = "UNKNOWN", scenarios.Duration(3*time.Second)
		return f.When, f
	case k.Breaks(evidence.SMSProvider):
		f.Lasts = scenarios.Duration(3 * time.Second)
	case k.Effect == evidence.Rejects:
		f.Share = 0.05
	case k.Breaks(evidence.MailServer):
		f.Share, f.Lasts = 0.4, scenarios.Duration(3*time.Second)
	}
	return "PENDING", f
}

// reconcile lets the system read the mail server's log where a fault needs that, and under at-most-once
// over HTTP. Over SMTP it is every second schedule with few faults and no marketing: the others keep their
// UNKNOWN emails, so that the checks ask for their cause.
func reconcile(r *rand.Rand, s *scenarios.Schedule) {
	if s.Reconcile != "" {
		return
	}
	if s.Needs(faults.NeedsReports) || s.Variant == "at-most-once-http" || s.Variant == "at-most-once" && s.Marketing == 0 && len(s.Faults) < 4 && r.IntN(2) == 0 {
		s.Reconcile, s.Marketing = scenarios.ByLog, min(s.Marketing, smallFlood)
	}
}

// drawByList leaves only a few emails to the list of the mail API, because each takes seconds there.
func drawByList(r *rand.Rand) (scenarios.Schedule, []field) {
	return scenarios.Schedule{Variant: "at-most-once-http", OneSender: true, Reconcile: scenarios.ByList, Faults: []scenarios.Scheduled{
		{Name: "api-fails", After: between(r, 0, 2*time.Second), Lasts: scenarios.Duration(2 * time.Second), Share: 0.1},
		{Name: "webhooks-lost", Lasts: scenarios.Duration(6 * time.Second)},
	}}, []field{{"api-fails", "PENDING"}}
}
