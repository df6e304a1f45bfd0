package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// kafkaFaults kills the broker under load, and makes the bridge share its group. All the
// while the wall clocks of both services are wrong: every time that decides something must
// be the database's or monotonic.
func kafkaFaults() runner.Scenario {
	return runner.Scenario{
		Name:      "kafka-faults",
		Title:     "Kafka is killed and restarted; another consumer joins the bridge's group; clocks are wrong by hours",
		Proves:    []string{"A2-01", "A2-03", "A2-04", "LAB-T4"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  kafkaFaultsSchedule,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func kafkaFaultsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return inTurn(v, seed, []runner.Scheduled{
		{Name: "clock-wrong"},
		{Name: "kafka-killed", Lasts: outage},
		{Name: "kafka-rebalance", Lasts: outage},
	})
}
