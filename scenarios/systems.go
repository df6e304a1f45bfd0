package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// fastRetries is fast with notifyd's default deadline and lease, so that a slow send on full cores
// does not fail. It is for a scenario that waits for neither. Its Quiesce must be at least
// fastRetriesQuiesce.
func fastRetries() runner.System {
	defaults := runner.NotifydDefaults()
	s := runner.FastSystem()
	graceInDeadlines := s.SweepGrace / s.SendDeadline // this keeps the prefetch
	s.SendDeadline = defaults.SendDeadline
	s.Lease = defaults.Lease
	s.SweepGrace = graceInDeadlines * s.SendDeadline
	return s
}

// fastRetriesQuiesce outlasts the sweeper's grace and two leases, so that a stuck email fails the
// run, and does not leave it undecided.
const fastRetriesQuiesce = 3 * time.Minute
