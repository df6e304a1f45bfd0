package verify

import (
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// Slowed returns the finding f as a failure that slowness in the span can explain. The zero span means that the
// evidence rules slowness out.
func (e *Evidence) Slowed(f Finding, during evidence.Span) Finding {
	f.Verdict = Fail
	if !measuresStalls(e.History) {
		during = e.timeoutOfEarlierRelease(f, during)
	}
	if during == (evidence.Span{}) {
		return f
	}
	return Missed(e.History, f, during.From, during.To)
}

// Behind returns the finding f about a final state that more work could make right. That proves nothing about a system
// which was still working, or which the scenario has left broken.
func (e *Evidence) Behind(f Finding) Finding {
	switch {
	case e.LeftBroken():
		f.Verdict = Invalid
	case e.busy():
		f.Verdict = Undecided
	default:
		return e.Slowed(f, e.Lifetime(f.Key))
	}
	return f
}

// Lifetime is the span from an email's first operation to the end of the run. Without an email, it is the whole run.
func (e *Evidence) Lifetime(key string) evidence.Span {
	if m := e.Mails[key]; m != nil && len(m.Ops) > 0 {
		return evidence.Span{From: m.Ops[0].Call, To: e.End}
	}
	return evidence.Span{From: e.Start, To: e.End}
}

// Resent is the span in which slowness can explain a duplicate of the email. It is zero if the policy forbids one.
func (e *Evidence) Resent(key string) evidence.Span {
	if m := e.Mails[key]; m == nil || e.Meta == nil || !e.mayDuplicate(m) {
		return evidence.Span{}
	}
	return e.Lifetime(key)
}

// excuses reports that the machine was too slow for the finding f to be a failure.
func (e *Evidence) excuses(f Finding, during evidence.Span) bool {
	return e.Slowed(f, during).Verdict != Fail
}

func between(from, to int64) evidence.Span { return evidence.Span{From: from, To: to} }

// held is the span of a claim.
func (c claim) held() evidence.Span { return between(c.At, c.end) }

// overrun returns the span of a claim that lasted long enough for a timeout to end it: that of its connection, its
// attempt, its reply or its lease, or the log reader's. It is zero for any other claim, whose worker knew the outcome.
func (e *Evidence) overrun(c claim) evidence.Span {
	if c.next == stSent {
		return evidence.Span{}
	}
	began := c.At
	if until, err := e.leaseEnd(c.Transition); err == nil { // a claim may commit long after its lease has begun
		began = min(began, until-e.Meta.Lease.Nanoseconds())
	}
	limit := min(e.sendLimit(), e.Meta.Lease.Nanoseconds())
	if e.replyDeadline > 0 {
		limit = min(limit, e.replyDeadline.Nanoseconds())
	}
	takenByReader := c.settled != nil && e.isEarlyAbsence(c.settled)
	if c.end-began+sameInstant < limit && !e.timedOutBeforeDot(c) && !takenByReader {
		return evidence.Span{}
	}
	return between(began, c.end)
}

// overrunOf is [Evidence.overrun] for the claim of an attempt.
func (e *Evidence) overrunOf(m *Mail, a *evidence.Attempt) evidence.Span {
	if c := ownClaim(e.claims(m), a); c != nil {
		return e.overrun(*c)
	}
	return evidence.Span{}
}

// overruns returns the span of all such claims of the email.
func (e *Evidence) overruns(m *Mail) evidence.Span { return e.overrunsSince(m, e.Start) }

// overrunsSince leaves out the claims that had ended by then.
func (e *Evidence) overrunsSince(m *Mail, since int64) (all evidence.Span) {
	from := int64(math.MaxInt64)
	for _, c := range e.claims(m) {
		if one := e.overrun(c); one != (evidence.Span{}) && c.end >= since {
			from = min(from, one.From)
			all = between(from, one.To)
		}
	}
	return all
}

// shortestTimeout is the shortest of the timeouts before an email's final dot: the wait for a new session.
const shortestTimeout = int64(2 * time.Second)

// timedOutBeforeDot reports a claim that wrote no final dot, and lasted long enough for a timeout of its connection.
func (e *Evidence) timedOutBeforeDot(c claim) bool {
	wroteDot := slices.ContainsFunc(c.attempts, func(a *evidence.Attempt) bool { return a.DotAt > 0 })
	return !wroteDot && c.end-e.requested(c) >= shortestTimeout
}

// unrecorded returns the span in which slowness can have kept the system from knowing or recording the outcome of
// attempt a: a claim of the email timed out, or the sender was killed before its commit. since is when the first
// attempt that the finding is about began.
func (e *Evidence) unrecorded(m *Mail, a *evidence.Attempt, since int64) evidence.Span {
	c := ownClaim(e.claims(m), a)
	if c != nil && c.next != stSent && a.DotAt > 0 {
		if name, at := e.crash(a, a.To, min(c.end, c.At+e.Meta.Lease.Nanoseconds())); name != "" {
			return between(a.To, at)
		}
	}
	if !measuresStalls(e.History) {
		return e.replyTimeoutOfEarlierRelease(c, a)
	}
	if c != nil && e.stoppedDuring(m, a) != "" && e.leftToLease(*c) {
		return evidence.Span{} // its process had the time to end cleanly
	}
	if a.Transport != "smtp" { // a slow server may read a request long after its claim has ended
		return e.overruns(m)
	}
	return e.overrunsSince(m, since)
}

// leftToLease reports a claim whose worker recorded no outcome.
func (e *Evidence) leftToLease(c claim) bool {
	until, err := e.leaseEnd(c.Transition)
	return err == nil && c.end+sameInstant >= until
}

// givenUp reports an undelivered email that timeouts can have ended, and that has not vanished.
func (m *Mail) givenUp() bool {
	return slices.Contains([]string{dead, unknown, expired}, m.State())
}
