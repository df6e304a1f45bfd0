package runner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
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
	if s.Needs(faults.NeedsLongDeadline) {
		system.Lease += longDeadline - system.SendDeadline
		system.SendDeadline = longDeadline
	}
	if s.Needs(faults.NeedsOwnRun) && !s.NoSweeper {
		system.SweepGrace = time.Minute
	}
}
