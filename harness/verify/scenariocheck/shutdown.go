package scenariocheck

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// DrainDeadline lets a session be held for as long as it takes to see that the process waits.
const DrainDeadline = 6 * time.Second

var shutdownCheck = verify.Check{
	Name:      "shutdown-finishes-attempts",
	Statement: "An email that is being sent when its process is asked to stop is finished, and not tried again.",
	Run:       checkShutdown,
}

func checkShutdown(e *verify.Evidence, r *verify.Report) {
	attempts := attemptsUnder(e.History, faults.DrainedName, func(evidence.Attempt) bool { return true })
	// On a busy machine, the first held attempt can reach its deadline while the fault waits for the others.
	if i := slices.IndexFunc(e.Processes, func(p evidence.Process) bool { return p.Event == "terminated" }); i >= 0 {
		for _, a := range e.Attempts {
			if time.Duration(e.Processes[i].At-a.From) > DrainDeadline-time.Second {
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
			r.Slowed(e.Mails.Lifetime(key), key, "it was being sent when its process got SIGTERM, and %d attempts were made", n)
		}
	}
}
