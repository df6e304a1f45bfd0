package scenarios

import (
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// expiredLease pauses a worker past its lease between DATA and the final dot, as a long garbage
// collection or a frozen virtual machine would. Another worker takes the email over and
// delivers it. When the first one is resumed, the 354 is in its socket, but it no longer owns
// the email.
func expiredLease() runner.Scenario {
	return runner.Scenario{
		Name:     "expired-lease",
		Title:    "a worker is paused past its lease and resumed before the final dot",
		Proves:   []string{"OB-02", "OB-04", "TRAP-1-3"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: expiredLeaseSchedule,
		Expect:   55 * time.Second,
	}
}

func expiredLeaseSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true, // the fault brings the second one
		Baseline: runner.Baseline{Count: 20, PerSecond: 10},
		// Each pause needs a session to hold, and lasts 4 s, seldom 10.
		Generated: &runner.GeneratedCustomers{PerSecond: 10},
		Faults:    []runner.Scheduled{{Name: "pause-while-held", Times: scenariocheck.Resumes, Lasts: runner.Duration(runner.MinHeldPause)}},
		Minimums:  runner.Minimums{Confirmed: 300, AllDelivered: true},
		Checks:    []string{"expired-lease-sends-nothing"},
	}
}
