package runner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify/scenariocheck"
)

// OverLimitWays returns the values of [Schedule.OverLimit].
func OverLimitWays() []string { return []string{"421", "reset", "silence"} }

func (s Schedule) overLimitProblem() error {
	if s.OverLimit != "" && !slices.Contains(OverLimitWays(), s.OverLimit) {
		return fmt.Errorf("over_limit is %q, and must be one of %s", s.OverLimit, strings.Join(OverLimitWays(), ", "))
	}
	return nil
}

// longDeadline outlasts the 10 s after which the scheduler gives a silent provider up, and a check's allowance.
const longDeadline = 14 * time.Second

// withRoomForLimits lengthens the short timers that would end an email's wait before a threshold of the scheduler does.
func (s Schedule) withRoomForLimits(system *System) {
	if s.DefaultSettings {
		return
	}
	if s.Faults.Needs(faults.NeedsLongDeadline) && system.SendDeadline < longDeadline {
		system.Lease += longDeadline - system.SendDeadline
		system.SendDeadline = longDeadline
	}
	// Late replies hold the workers too, so emails wait for longer than a lost message explains.
	emailsWait := s.Faults.Needs(faults.NeedsOwnRun) || s.Faults.has(faults.RepliesLateName)
	if emailsWait && !s.NoSweeper {
		system.SweepGrace = max(system.SweepGrace, time.Minute)
	}
}

// withRoomForFaults gives the system what a fault needs that holds sessions, outlasts a lease, or shows a wrong clock.
func (s Schedule) withRoomForFaults(system *System) {
	if s.Faults.Needs(faults.NeedsLongHold) && system.SendDeadline < scenariocheck.DrainDeadline {
		system.Lease += scenariocheck.DrainDeadline - system.SendDeadline
		system.SendDeadline = scenariocheck.DrainDeadline
	}
	if s.Faults.has(faults.PausedName) {
		system.MailServices = max(system.MailServices, 2)
		system.SendDeadline = time.Second
		system.Lease = shortLease
		// The paused process keeps its message, so only the sweeper passes the email to the other
		// process. Half of the sweeper's wake-up messages go to the paused process too, until the
		// broker misses its heartbeats after 10 s. So the sweeper runs early and often.
		system.SweepEvery = 250 * time.Millisecond
		system.SweepGrace = 200 * time.Millisecond
	}
	if s.Faults.has(faults.LoseWebhooksName) {
		system.ReconcileEvery = 3 * time.Second // so that webhooks resolve some emails first
	}
	if s.Faults.has(faults.ClockWrongName) {
		system.Clocks = faults.WrongClocks()
	}
}

const (
	// shortLease is that of a schedule with pause-while-held.
	shortLease = 2 * time.Second
	// MinHeldPause is the least that this fault lasts: so long past the lease that a late dot cannot be taken for one
	// that was slow on a busy machine.
	MinHeldPause = shortLease + 2*time.Second
)
