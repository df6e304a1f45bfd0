package scenarios

import (
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
)

const (
	faultLeaderKilled = "rabbitmq-leader-killed"
	faultLeaderCutOff = "rabbitmq-leader-cut-off"
	// carriedMeanwhile emails must be delivered without the old leader. That is more than the
	// workers can have prefetched.
	carriedMeanwhile = 100
)

// queueLeaderLost kills the RabbitMQ node that leads the ticket queue, and restarts it when the
// others work without it. Then it isolates the new leader from its peers. Nothing that was
// confirmed may be lost, and the queue must survive both: a queue on one node does not
// (TRAP-M6-5).
func queueLeaderLost() runner.Scenario {
	s := infraScenario("queue-leader-lost", "the leader of the ticket queue is killed, then isolated",
		faultLeaderKilled, faultLeaderCutOff)
	s.Proves = []string{"T6.5", "M6-12", "TRAP-M6-5", "AC2"}
	s.System.Env = runner.WithoutSweeper()
	s.Checks = append(s.Checks, "outlives-leader")
	s.Faults = func(env *runner.Env) []faults.Fault {
		return faultsInTurn(env, s.FaultNames, faults.Params{Until: func(ctx context.Context) error { return carriedOn(ctx, env) }})
	}
	return s
}

// carriedOn returns when the system has delivered carriedMeanwhile more emails,
// or after goneBound: whether it has is evaluated from the evidence.
func carriedOn(ctx context.Context, env *runner.Env) error {
	before, end := env.Stored(), time.Now().Add(goneBound)
	return infra.Until(ctx, recoveryPoll, func() (bool, error) {
		return env.Stored() >= before+carriedMeanwhile || time.Now().After(end), nil
	})
}

func checkOutlivesLeader(c *checking) {
	confirmed := map[string]int64{}
	for _, op := range c.Ops {
		if op.Name == "confirm" {
			confirmed[op.Key] = max(confirmed[op.Key], op.Call)
		}
	}
	meanwhile := func(f evidence.Fault) (n int) {
		for _, a := range c.Attempts {
			if at, ok := confirmed[a.Key]; ok && a.Stored && at >= f.Start && a.DotAt <= f.End {
				n++
			}
		}
		return n
	}
	gone := slices.DeleteFunc(slices.Clone(c.Faults), func(f evidence.Fault) bool {
		return f.Name != faultLeaderKilled && f.Name != faultLeaderCutOff
	})
	c.looked(len(gone))
	for _, f := range gone {
		if n := meanwhile(f); n == 0 {
			c.missed(f.Start, f.End, fmt.Sprintf("no email that was confirmed after %s had begun was delivered in the %.1f s until it ended",
				f.Name, time.Duration(f.End-f.Start).Seconds()))
		} else {
			c.measure("confirmed and delivered during "+f.Name, float64(n), "", "")
		}
	}
}
