package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// rabbitMQFaults injects the faults of RabbitMQ that queue-leader-lost does not. It deletes the
// empty marketing queue, because without the sweeper the messages of a deleted queue are lost.
func rabbitMQFaults() runner.Scenario {
	s := infraScenario("rabbitmq-faults", "RabbitMQ loses a follower, then its majority, blocks publishers, moves a leader, ends consumers; a queue and a binding disappear",
		"rabbitmq-follower-killed", faults.MajorityKilledName, "rabbitmq-publishers-blocked", "rabbitmq-leader-moved", "rabbitmq-consumers-cancelled",
		"rabbitmq-consumer-timeout", "rabbitmq-topology-removed")
	s.System.Env = runner.WithoutSweeper()
	// An email is held for as long as rabbitmqctl takes to time its consumer out.
	s.System.SendDeadline, s.System.Lease = 6*time.Second, 13*time.Second
	s.Proves = []string{"M6-08", "A2-10", "A2-16"}
	return s
}
