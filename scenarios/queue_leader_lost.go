package scenarios

import (
	"context"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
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

var outlivesLeaderCheck = verify.Check{
	Name:      "outlives-leader",
	Statement: "The tickets' queue works without the node that led it: emails that are confirmed during the outage are delivered during the outage.",
	Run:       checkOutlivesLeader,
}

func checkOutlivesLeader(e *verify.Evidence, r *verify.Report) {
	confirmed := map[string]int64{}
	for _, op := range e.Ops {
		if op.Name == "confirm" {
			confirmed[op.Key] = max(confirmed[op.Key], op.Call)
		}
	}
	meanwhile := func(f evidence.Fault) (n int) {
		for _, a := range e.Attempts {
			if at, ok := confirmed[a.Key]; ok && a.Stored && at >= f.Start && a.DotAt <= f.End {
				n++
			}
		}
		return n
	}
	gone := slices.DeleteFunc(slices.Clone(e.Faults), func(f evidence.Fault) bool {
		return f.Name != faultLeaderKilled && f.Name != faultLeaderCutOff
	})
	r.Looked(len(gone))
	for _, f := range gone {
		if n := meanwhile(f); n == 0 {
			r.Missed(f.Start, f.End, "", "no email that was confirmed after %s had begun was delivered in the %.1f s until it ended",
				f.Name, time.Duration(f.End-f.Start).Seconds())
		} else {
			r.Measure("confirmed and delivered during "+f.Name, float64(n), "", "")
		}
	}
}
