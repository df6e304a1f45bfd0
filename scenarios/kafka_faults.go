package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// kafkaFaults kills the broker under load, and makes the bridge share its group. All the
// while the wall clocks of both services are wrong: every time that decides something must
// be the database's or monotonic.
func kafkaFaults() runner.Scenario {
	const behind, ahead = -3 * time.Hour, 2 * time.Hour
	s := infraScenario("kafka-faults", "Kafka is killed and restarted; another consumer joins the bridge's group; clocks are wrong by hours",
		"clock-wrong", "kafka-killed", "kafka-rebalance")
	s.Proves = []string{"A2-01", "A2-03", "A2-04", "LAB-T4"}
	s.System.Clocks = map[string]time.Duration{"bookingd-1": behind, "notifyd-1": ahead}
	s.Minimums.Faults++ // one clock each
	s.Faults = func(env *runner.Env) []faults.Fault {
		return outagesInTurn(env,
			faults.ClockWrong("bookingd-1", env.Process("bookingd-1").Log(), behind),
			faults.ClockWrong("notifyd-1", env.Process("notifyd-1").Log(), ahead),
			env.Outage("kafka-killed", usual), env.Outage("kafka-rebalance", usual),
		)
	}
	return s
}
