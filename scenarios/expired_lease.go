package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// resumes is how often a worker is paused and resumed. What a worker that ignores its lease
// does then is a race between its timers and its socket, so once proves nothing.
const resumes = 8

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
		FaultNames: []string{faultPaused},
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
		return []faults.Fault{faults.NewPauseWhileHeld(env.Mail, env.Sender(), resumes, pauseLength,
			drawGap(env.Rand("pauses"), 200*time.Millisecond, time.Second))}
	}
	return s
}

const faultPaused = "pause-while-held"

var expiredLeaseCheck = verify.Check{
	Name:      "expired-lease-sends-nothing",
	Statement: "A worker that was resumed after another had delivered its email closes the session without the dot: one copy is stored after that session began.",
	Run:       checkExpiredLease,
}

// checkExpiredLease allows one copy from the moment at which the held session began. duplicates-explained
// would excuse a second copy here, because the worker was paused past its lease.
//
// An earlier copy is left to duplicates-explained: a pause stops all workers of the process, so one of them
// may miss its 250, and the next pause may hit the retry of that email.
func checkExpiredLease(e *verify.Evidence, r *verify.Report) {
	heldFrom := map[string]int64{} // by recipient, because a session without a body has no key
	for _, a := range e.Attempts {
		if strings.Contains(a.Fault, "data:hold") {
			heldFrom[a.Recipient] = max(heldFrom[a.Recipient], a.From)
		}
	}
	stored := attemptsUnder(e, faultPaused, func(a evidence.Attempt) bool { return a.Stored && a.DotAt >= heldFrom[a.Recipient] })
	r.Looked(len(stored))
	if len(stored) < resumes {
		r.Find(verify.Invalid, "", "%d emails of %d planned had a worker that was resumed", len(stored), resumes)
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		if copies := stored[key]; copies != 1 {
			wrongCopies(e, r, key, copies == 0, fmt.Sprintf("%d copies were stored since the paused worker began its session; that worker was resumed after the email had been delivered", copies))
		}
	}
}
