package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// dlqReplay rejects every email until all are DEAD with a dead letter and an alert. Then the
// mail server works again, three operators replay all emails at the same moment, and a fourth one
// afterwards (AC7). Each email is delivered once.
func dlqReplay() runner.Scenario {
	return runner.Scenario{
		Name:     "dlq-replay",
		Title:    "every email is DEAD; the mail server works again, and four operators replay them",
		Proves:   []string{"AC7", "M6-04", "M6-14", "TRAP-M6-10", "CASE-5"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: dlqReplaySchedule,
		Expect:   25 * time.Second,
		Alone:    true, // the replays are a burst that has a time limit
	}
}

func dlqReplaySchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		RetryDelays: []runner.Duration{runner.Duration(time.Second)},
		Baseline:    runner.Baseline{Count: 20, PerSecond: 40},
		Generated:   &runner.GeneratedCustomers{Count: 320, PerSecond: 40},
		Faults:      []runner.Scheduled{{Name: faults.DeadThenReplayedName}},
		Minimums:    runner.Minimums{Confirmed: 300, AllDelivered: true},
	}
}
