package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// rabbitMQFaults injects the faults of RabbitMQ that queue-leader-lost does not. It deletes the
// empty marketing queue, because without the sweeper the messages of a deleted queue are lost.
func rabbitMQFaults() runner.Scenario {
	return runner.Scenario{
		Name:      "rabbitmq-faults",
		Title:     "RabbitMQ loses a follower, then its majority, blocks publishers, moves a leader, ends consumers; a queue and a binding disappear",
		Proves:    []string{"M6-08", "A2-10", "A2-16"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  rabbitMQFaultsSchedule,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func rabbitMQFaultsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	s := inTurn(v, seed, []runner.Scheduled{
		{Name: "rabbitmq-follower-killed", Lasts: outage},
		{Name: "rabbitmq-majority-killed", Lasts: outage},
		{Name: "rabbitmq-publishers-blocked", Lasts: outage},
		{Name: "rabbitmq-leader-moved"},
		{Name: "rabbitmq-consumers-cancelled"},
		{Name: "rabbitmq-consumer-timeout"},
		{Name: "rabbitmq-topology-removed"},
	})
	s.NoSweeper = true
	return s
}
