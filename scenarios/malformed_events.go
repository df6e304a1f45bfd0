package scenarios

import (
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// malformedEvents is TRAP-2-5 and TRAP-2-6: on both topics and in every queue is something that no
// service writes. Each event is parked with an alert, each message becomes a dead letter, and what is
// behind them continues (A2-12). An event of the known version with unknown members is read (A2-09).
func malformedEvents() runner.Scenario {
	return runner.Scenario{
		Name:     "malformed-events",
		Title:    "events and messages that cannot be decoded or stored arrive among the others",
		Proves:   []string{"A2-12", "TRAP-2-5", "TRAP-2-6"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: malformedEventsSchedule,
		Expect:   20 * time.Second,
	}
}

func malformedEventsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 20, PerSecond: 45},
		Generated: &runner.GeneratedCustomers{Count: 320, PerSecond: 45},
		Faults: []runner.Scheduled{
			{Name: "malformed-events", Times: 2 * scenariocheck.MalformedCount},
			{Name: "malformed-messages", Times: 2 * scenariocheck.MalformedCount}, // every second one is a mail event
		},
		Minimums: runner.Minimums{Confirmed: 300, AllDelivered: true},
		Checks:   []string{"parked-and-alerted"},
	}
}
