package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// queueLeaderLost kills the RabbitMQ node that leads the ticket queue, and restarts it when the
// others work without it. Then it isolates the new leader, and its publisher with it. No email
// may be lost, and the queue must survive both: a queue on one node does not (TRAP-M6-5).
func queueLeaderLost() runner.Scenario {
	return runner.Scenario{
		Name:      "queue-leader-lost",
		Title:     "the leader of the ticket queue is killed, then isolated",
		Proves:    []string{"T6.5", "M6-12", "TRAP-M6-5", "AC2"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  queueLeaderLostSchedule,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func queueLeaderLostSchedule(v runner.Variant, seed uint64) runner.Schedule {
	s := inTurn(v, seed, []runner.Scheduled{
		// Without a duration, each lasts until the system has shown that it delivers without that node.
		{Name: "rabbitmq-leader-killed"},
		{Name: "rabbitmq-leader-cut-off"},
	})
	s.NoSweeper = true
	s.Checks = append(s.Checks, "outlives-leader")
	return s
}
