package scenarios

import (
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// duplicateEvents is T6.1: each event arrives five times, byte for byte, and once more from another
// producer, with another event_id and the same dedupe key (AC1, LAB-E1…E3).
func duplicateEvents() runner.Scenario {
	return runner.Scenario{
		Name:      "duplicate-events",
		Title:     "each event arrives five times, and once from another producer",
		Proves:    []string{"AC1", "A2-08", "A2-10", "LAB-E1", "LAB-E2", "LAB-E3"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  duplicateEventsSchedule,
		Expect:    20 * time.Second,
		RunsEarly: true,
	}
}

func duplicateEventsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		// A send that times out on full cores is repeated, and its second copy would look like that of a repeated event.
		// The mutant lease-by-wall-clock needs the lease, which grows with the deadline, to stay below 20 s.
		SendDeadline: runner.Duration(10 * time.Second),
		Baseline:     runner.Baseline{Count: 20, PerSecond: 60},
		Generated:    &runner.GeneratedCustomers{Count: 530, PerSecond: 60},
		SMSEvery:     12,
		Faults:       []runner.Scheduled{{Name: "duplicate-records"}, {Name: "foreign-duplicate"}},
		Minimums: runner.Minimums{
			Confirmed: 500, AllDelivered: true, Injections: map[string]int{"duplicate-records": 500, "foreign-duplicate": 500},
		},
		Checks: []string{scenariocheck.SMSTakePart},
	}
}
