package scenariocheck

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const (
	Bounced            = "bounced" // the reported status of an email that bounced
	BouncesAreReported = "bounces-are-told"
)

var bouncesCheck = verify.Check{
	Name:      BouncesAreReported,
	Statement: "bookingd reports each email that bounced, and no other (A2-14).",
	Run:       checkBounces,
}

// checkBounces compares what the booking service reports with what the mail API did. An email that was
// reopened has no reported status. The SMS provider does not repeat a report, so a fault names those that were accepted.
func checkBounces(e *verify.Evidence, r *verify.Report) {
	for _, m := range e.Mails.All {
		reported, asked := e.Final.Reported[m.Key]
		if sentAgain := e.Mails.ByKey[m.Key+":resend:1"] != nil; !asked || sentAgain { // reported-status-is-true checks the latter
			continue
		}
		r.Looked(1)
		attempts := m.Attempts
		i := slices.IndexFunc(attempts, func(a *evidence.Attempt) bool { return a.Stored && faults.Returned(a.Fault) })
		switch {
		case i < 0 && reported == Bounced:
			r.Breach(m.Key, "the booking service reports that it bounced, and it did not")
		case i >= 0 && reported != Bounced && (!m.SMS() || (len(attempts) == 1 && isNamedByFault(e.Faults, m.Key))):
			r.Missed(attempts[i].To, e.End, "", "%s bounced, and at the end the booking service reports %q", m.Key, reported)
		}
	}
}

func isNamedByFault(faults []evidence.Fault, key string) bool {
	return slices.ContainsFunc(faults, func(f evidence.Fault) bool { return slices.Contains(f.Keys, key) })
}
