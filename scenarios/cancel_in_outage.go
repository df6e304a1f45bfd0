package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	faultAllInstancesWait = "all-instances-wait"
)

// The variants of cancel-in-outage.
const (
	outageOfPostgres = "postgres"
	outageOfRabbitMQ = "rabbitmq"
	outageByAlarm    = "memory-alarm"
	outageByRestart  = "restart"
	// outageWithSilentBroker is a restart at which KAFKA_BROKERS has a further address, which accepts connections and hangs.
	outageWithSilentBroker = "silent-broker"
)

// cancelInOutage has two instances, because an empty group that several join takes longest to read again.
func cancelInOutage() runner.Scenario {
	s := runner.Scenario{
		Name:      "cancel-in-outage",
		Title:     "bookings are cancelled while no notifyd can read events for 45 s, and their reminders and retries fall due meanwhile",
		Proves:    []string{"A2-10", "C-04", "C-08"},
		Setup:     cancelInOutageSetup,
		Expect:    80 * time.Second,
		Exclusive: true, // an alarm blocks the whole cluster
	}
	for _, kind := range []string{outageOfPostgres, outageOfRabbitMQ, outageByRestart, outageWithSilentBroker, outageByAlarm} {
		s.Variants = append(s.Variants, runner.Variant{Policy: runner.AtLeastOnce().Policy, Procedure: kind})
	}
	return s
}

func cancelInOutageSetup(runner.Variant, uint64) runner.Setup {
	return runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: outageCustomers, Faults: 1},
		Checks:     append(runner.EveryEmail(), scenariocheck.CancellationsComeFirst),
		System:     handoverCase{program: "notifyd"}.system(),
		Load:       runner.Load{Baseline: outageCustomers, PerSecond: 10},
		FaultNames: []string{faultAllInstancesWait},
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, outageOfAllInstances(env))
		},
		Quiesce: 2 * time.Minute, // notifyd may wait a minute for its backlog
	}
}
