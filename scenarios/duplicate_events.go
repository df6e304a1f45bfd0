package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// duplicateEvents is T6.1: each event arrives five times, byte for byte, and once more from another
// producer, with another event_id and the same dedupe key (AC1, LAB-E1…E3).
func duplicateEvents() runner.Scenario {
	return runner.Scenario{
		Name:     "duplicate-events",
		Title:    "each event arrives five times, and once from another producer",
		Proves:   []string{"AC1", "A2-08", "A2-10", "LAB-E1", "LAB-E2", "LAB-E3"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Minimums: evidence.Minimums{Confirmed: 500, Faults: 2, Injections: map[string]int{"duplicate-records": 500, "foreign-duplicate": 500}},
		Checks:   runner.EveryEmail(),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 530, PerSecond: 60},
		// The last events leave the outbox after the last confirmation: they must
		// be duplicated too.
		FaultsUntilSettled: true,
		Expect:             20 * time.Second,
		RunsEarly:          true,
		FaultNames:         []string{"duplicate-records", "foreign-duplicate"},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{
				&faults.DuplicateRecords{Brokers: env.Brokers, Topic: env.Topic, Copies: 4},
				&faults.ForeignDuplicate{Brokers: env.Brokers, Topic: env.Topic, Member: "event_id"},
			}
		},
	}
}
