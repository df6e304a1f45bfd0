package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// shutdown stops the services with SIGTERM while they send. They finish the emails that are being sent,
// so a shutdown loses nothing and costs no attempt. Only a second signal is a crash.
func shutdown() runner.Scenario {
	s := infraScenario("shutdown", "the services get SIGTERM while they send emails; then again, with a second signal that stops them immediately",
		faults.DrainedName, "terminated-in-stall", "terminated-twice", "bookingd-terminated")
	s.Proves = []string{"M6-10", "A2-03"}
	s.Exclusive = false // the services are the variant's own
	s.System.Proxies = true
	s.System.SendDeadline, s.System.Lease = scenariocheck.DrainDeadline, 13*time.Second
	s.Checks = append(s.Checks, "shutdown-finishes-attempts")
	return s
}
