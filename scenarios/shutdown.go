package scenarios

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

const (
	faultDrained = "terminated-while-sending"
	// drainDeadline lets a session be held for as long as it takes to see that the process waits.
	drainDeadline = 6 * time.Second
)

// shutdown stops the services with SIGTERM while they send. They finish the emails that are being sent,
// so a shutdown loses nothing and costs no attempt. Only a second signal is a crash.
func shutdown() runner.Scenario {
	s := infraScenario("shutdown", "the services get SIGTERM while they send emails; then again, with a second signal that stops them immediately",
		faultDrained, "terminated-in-stall", "terminated-twice", "bookingd-terminated")
	s.Proves = []string{"M6-10", "A2-03"}
	s.Exclusive = false // the services are the variant's own
	s.System.Proxies = true
	s.System.SendDeadline, s.System.Lease = drainDeadline, 13*time.Second
	s.Checks = append(s.Checks, "shutdown-finishes-attempts")
	return s
}

var shutdownCheck = verify.Check{
	Name:      "shutdown-finishes-attempts",
	Statement: "An email that is being sent when its process is asked to stop is finished, and not tried again.",
	Run:       checkShutdown,
}

func checkShutdown(e *verify.Evidence, r *verify.Report) {
	attempts := attemptsUnder(e, faultDrained, func(evidence.Attempt) bool { return true })
	// On a busy machine, the first held attempt can reach its deadline while the fault waits for the others.
	if i := slices.IndexFunc(e.Processes, func(p evidence.Process) bool { return p.Event == "terminated" }); i >= 0 {
		for _, a := range e.Attempts {
			if time.Duration(e.Processes[i].At-a.From) > drainDeadline-time.Second {
				delete(attempts, a.Key)
			}
		}
	}
	r.Looked(len(attempts))
	if len(attempts) == 0 {
		r.Find(verify.Invalid, "", "no email was being sent when its process got SIGTERM")
	}
	for key, n := range attempts {
		if n != 1 {
			r.Slowed(e.Lifetime(key), key, "it was being sent when its process got SIGTERM, and %d attempts were made", n)
		}
	}
}
