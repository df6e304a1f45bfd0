package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// shutdown stops the services with SIGTERM while they send. They finish the emails that are being sent,
// so a shutdown loses nothing and costs no attempt. Only a second signal is a crash.
func shutdown() runner.Scenario {
	return runner.Scenario{
		Name:     "shutdown",
		Title:    "the services get SIGTERM while they send emails; then again, with a second signal that stops them immediately",
		Proves:   []string{"M6-10", "A2-03"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: shutdownSchedule,
		Expect:   60 * time.Second,
	}
}

func shutdownSchedule(v runner.Variant, seed uint64) runner.Schedule {
	s := inTurn(v, seed, []runner.Scheduled{
		{Name: "terminated-while-sending"},
		{Name: "terminated-in-stall"},
		{Name: "terminated-twice"},
		{Name: "bookingd-terminated"},
	})
	s.Checks = append(s.Checks, "shutdown-finishes-attempts")
	return s
}
