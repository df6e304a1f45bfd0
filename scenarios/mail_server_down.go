package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// mailServerDown is the most ordinary outage: the mail server refuses connections, for longer than all
// retry delays together. Meanwhile the mail service is killed. The outage is not the fault of the
// emails, so it costs none of them an attempt, and each is delivered afterwards.
func mailServerDown() runner.Scenario {
	return runner.Scenario{
		Name:     "mail-server-down",
		Title:    "the mail server refuses connections for longer than all retry delays, and notifyd is killed meanwhile",
		Proves:   []string{"M6-01", "M6-10"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: mailServerDownSchedule,
		Expect:   25 * time.Second,
	}
}

func mailServerDownSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const retryDelays = 7 * time.Second // all of them together
	killAfter := faults.Gaps(runner.NewRand(seed, "mail-server-down", "kill"), retryDelays/2, retryDelays)()
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 30, PerSecond: 25},
		Generated: &runner.GeneratedCustomers{Count: 300, PerSecond: 25},
		Faults: []runner.Scheduled{
			{Name: "mail-server-down", Lasts: runner.Duration(retryDelays + 5*time.Second)},
			{Name: "kill-at-random", After: runner.Duration(killAfter)},
		},
		Minimums:     runner.Minimums{Confirmed: 300, AllDelivered: true},
		QuiesceLimit: runner.Duration(time.Minute),
	}
}
