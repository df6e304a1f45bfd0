package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	refusedName = "smtp-refuses-connections"
)

// smtpRefusesConnections is the other half of AC8. A refused connection fails at once and costs no
// attempt, so no retry delay keeps a worker from trying again and again.
func smtpRefusesConnections() runner.Scenario {
	// It outlasts the customers, so the faults phase, in which the CPU is measured, is the outage.
	const outage = 20 * time.Second
	return runner.Scenario{
		Name:       refusedName,
		Title:      "the mail server refuses connections, and notifyd waits without using the CPU",
		Proves:     []string{"AC8", "M6-10"},
		Variants:   []runner.Variant{runner.AtLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(runner.EveryEmail(), scenariocheck.IdleWhileRefused),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 30, Bookings: 300, PerSecond: 20},
		Expect:     40 * time.Second,
		MeasureCPU: true,
		FaultNames: []string{"mail-server-down"},
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, faults.MailServerDown(env.Mail, outage))
		},
	}
}
