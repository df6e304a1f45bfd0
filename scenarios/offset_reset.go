package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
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
		Setup:    offsetResetSetup,
		Expect:   40 * time.Second,
	}
}

func offsetResetSetup(runner.Variant, uint64) runner.Setup {
	return runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 500, Faults: 2},
		Checks:     append(runner.EveryEmail(), "absorbed"),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 520, PerSecond: 30},
		FaultNames: []string{"rewind", "old-events"},
		Faults: func(env *runner.Env) []faults.Fault {
			// Late in the load, so that most emails have been sent, and while some
			// are still being made.
			return []faults.Fault{
				faults.NewRewind(env.Brokers, env.Topic, env.Process("notifyd-1"), 12*time.Second),
				faults.NewInputs("old-events", 100*time.Millisecond, 20, env.ConfirmLate),
			}
		},
		Quiesce: 90 * time.Second,
	}
}
