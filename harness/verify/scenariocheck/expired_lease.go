package scenariocheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// Resumes is how often a worker is paused and resumed. What a worker that ignores its lease
// does then is a race between its timers and its socket, so once proves nothing.
const Resumes = 8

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
	stored := attemptsUnder(e.History, faults.PausedName, func(a evidence.Attempt) bool { return a.Stored && a.DotAt >= heldFrom[a.Recipient] })
	r.Looked(len(stored))
	if len(stored) < Resumes {
		r.Find(verify.Invalid, "", "%d emails of %d planned had a worker that was resumed", len(stored), Resumes)
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		if copies := stored[key]; copies != 1 {
			wrongCopies(e, r, key, copies == 0, fmt.Sprintf("%d copies were stored since the paused worker began its session; that worker was resumed after the email had been delivered", copies))
		}
	}
}
