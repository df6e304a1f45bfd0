package scenarios

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// expiredLease pauses a worker past its lease between DATA and the final dot, as a long garbage
// collection or a frozen virtual machine would. Another worker takes the email over and
// delivers it. When the first one is resumed, the 354 is in its socket, but it no longer owns
// the email.
func expiredLease() runner.Scenario {
	s := runner.Scenario{
		Name:     "expired-lease",
		Title:    "a worker is paused past its lease and resumed before the final dot",
		Proves:   []string{"OB-02", "OB-04", "TRAP-1-3"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:   append(runner.EveryEmailWithEarlySweeper(), "expired-lease-sends-nothing"),
		System:   runner.FastSystem(),
		// Each pause needs a session to hold, and lasts 4 s, seldom 10.
		Load:       runner.Load{Baseline: 20, Bookings: 2500, PerSecond: 10, UntilFaultsEnd: true},
		Expect:     55 * time.Second,
		Quiesce:    90 * time.Second,
		FaultNames: []string{faults.PausedName},
	}
	s.System.MailServices = 2
	s.System.SendDeadline, s.System.Lease = time.Second, 2*time.Second
	// The paused process keeps its message, so only the sweeper passes the email to the other
	// process. Half of the sweeper's wake-up messages go to the paused process too, until the
	// broker misses its heartbeats after 10 s. So the sweeper runs early and often.
	s.System.SweepEvery, s.System.SweepGrace = 250*time.Millisecond, 200*time.Millisecond
	s.Faults = func(env *runner.Env) []faults.Fault {
		// Paused for so long past the lease that a late dot cannot be taken for one
		// that was slow on a busy machine.
		pauseLength := s.System.Lease + 2*time.Second
		return []faults.Fault{faults.NewPauseWhileHeld(env.Mail, env.Sender(), scenariocheck.Resumes, pauseLength,
			drawGap(env.Rand("pauses"), 200*time.Millisecond, time.Second))}
	}
	return s
}
