package scenarios

import (
	"mailproof/harness/runner"
)

// reconcileLog is lost-reply under at-most-once, and the system can read the mail server's log. Each
// email whose 250 was lost becomes UNKNOWN, is found in the log, and ends SENT, without a duplicate.
func reconcileLog() runner.Scenario {
	s := lostReply()
	s.Name = "reconcile-log"
	s.Title = "the 250 is lost, and what became of the email is read in the server's log"
	s.Proves = []string{"OB-07"}
	s.Variants = []runner.Variant{runner.AtMostOnce()}
	return changed(s, func(s *runner.Schedule) {
		s.Reconcile = runner.ByLog
		s.Checks = append(s.Checks, "unknown-is-resolved")
	})
}
