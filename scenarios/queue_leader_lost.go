package scenarios

import (
	"context"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
)

const (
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
		faults.LeaderKilledName, faults.LeaderCutOffName)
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
