package scenarios

import (
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// mailServerDown is the most ordinary outage: the mail server refuses connections, for longer than all
// retry delays together. Meanwhile the mail service is killed. The outage is not the fault of the
// emails, so it costs none of them an attempt, and each is delivered afterwards.
func mailServerDown() runner.Scenario {
	return runner.Scenario{
		Name:       "mail-server-down",
		Title:      "the mail server refuses connections for longer than all retry delays, and notifyd is killed meanwhile",
		Proves:     []string{"M6-01", "M6-10"},
		Variants:   []runner.Variant{runner.AtLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 2},
		Checks:     runner.EveryEmail(),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 30, Bookings: 300, PerSecond: 25},
		FaultNames: []string{"mail-server-down", "kill-at-random"},
		Expect:     25 * time.Second,
		Faults: func(env *runner.Env) []faults.Fault {
			var sum time.Duration
			for _, d := range env.System.RetryDelays {
				sum += d
			}
			down := faults.Sequence(evidence.Now, nil, env.Outage("mail-server-down", faults.Params{Lasts: sum + 5*time.Second}))
			kill := faults.NewKillAtRandom(env.Sender(), drawGaps(env.Rand("kill"), 1, sum/2, sum), new(sync.Mutex))
			return append(down, kill)
		},
	}
}
