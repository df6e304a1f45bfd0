package scenarios

import (
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	refusedName = "smtp-refuses-connections"
)

// smtpRefusesConnections is the other half of AC8. A refused connection fails at once and costs no
// attempt, so no retry delay keeps a worker from trying again and again.
func smtpRefusesConnections() runner.Scenario {
	return runner.Scenario{
		Name:     refusedName,
		Title:    "the mail server refuses connections, and notifyd waits without using the CPU",
		Proves:   []string{"AC8", "M6-10"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: smtpRefusesConnectionsSchedule,
		Expect:   40 * time.Second,
	}
}

func smtpRefusesConnectionsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 30, PerSecond: 20},
		Generated: &runner.GeneratedCustomers{Count: 300, PerSecond: 20},
		// It outlasts the customers, so the faults phase, in which the CPU is measured, is the outage.
		Faults:       []runner.Scheduled{{Name: "mail-server-down", Lasts: runner.Duration(20 * time.Second)}},
		Minimums:     runner.Minimums{Confirmed: 300, AllDelivered: true},
		Checks:       []string{scenariocheck.IdleWhileRefused},
		QuiesceLimit: runner.Duration(time.Minute),
	}
}
