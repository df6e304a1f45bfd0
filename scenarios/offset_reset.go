package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// offsetReset is CASE-3: the bridge's offsets are reset to the beginning, so every event arrives again,
// hundreds of them after their email was sent. No email may be sent again.
func offsetReset() runner.Scenario {
	return runner.Scenario{
		Name:     "offset-reset",
		Title:    "Kafka offsets are reset to the beginning: every event comes again",
		Proves:   []string{"CASE-3", "A2-10", "A2-13", "TRAP-2-3"},
		Variants: []runner.Variant{runner.AtMostOnce()}, // no duplicate has an excuse here
		Schedule: offsetResetSchedule,
		Expect:   40 * time.Second,
	}
}

func offsetResetSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 20, PerSecond: 30},
		Generated: &runner.GeneratedCustomers{Count: 520, PerSecond: 30},
		Faults: []runner.Scheduled{
			// Late in the load, so that most emails have been sent, and while some are still being made.
			{Name: "rewind", After: runner.Duration(12 * time.Second)},
			{Name: "old-events", Times: 20},
		},
		Minimums: runner.Minimums{Confirmed: 500, AllDelivered: true},
		Checks:   []string{"absorbed"},
	}
}
