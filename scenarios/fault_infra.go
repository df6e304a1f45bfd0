package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
)

const (
	recoveryPoll = 100 * time.Millisecond
	// outage is how long a server stays unavailable. It is longer than the clients' reconnect delays.
	outage = runner.Duration(3 * time.Second)
)

// inTurn is the schedule that all scenarios with faults in the infrastructure share: tickets arrive at a steady pace
// until the last fault is removed, and each fault begins when the system has recovered from the one before.
func inTurn(v runner.Variant, seed uint64, turns []runner.Scheduled) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 20, PerSecond: 25},
		Generated: &runner.GeneratedCustomers{PerSecond: 25},
		InTurn:    true,
		Faults:    turns,
		Minimums:  runner.Minimums{Confirmed: 300, AllDelivered: true},
		Checks:    infraChecks(),
	}
}

// inTurnSetup is the same for a scenario that builds its faults itself.
func inTurnSetup(faultNames ...string) runner.Setup {
	s := runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: len(faultNames)},
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 6000, PerSecond: 25, UntilFaultsEnd: true},
		Quiesce:    90 * time.Second,
		FaultNames: faultNames,
	}
	s.System.WatchReadiness = true
	return s
}

// infraChecks are the further checks of a scenario that breaks the infrastructure.
func infraChecks() []string {
	return []string{"faults-under-load", "recovers-without-restart", "readiness-follows-outage"}
}
