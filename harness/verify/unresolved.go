package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/percentile"
)

// Excuses. An email may be sent again, given up or left UNKNOWN only for a cause
// from outside, and a cause is specific: it names the fault, it touched this very
// attempt or claim, and it did so while that was in progress. "Some fault was
// active" excuses nothing. The causes, and nothing else, are:
//
//   - the ledger: the mail server rejected the attempt, or its rules made it fail;
//     or the reply came after the sender's own time limit, or while its process was
//     paused until after that limit;
//   - the process that made the attempt was killed, or paused past its lease,
//     before it can have recorded the outcome. A clean exit after SIGTERM is no kill;
//   - the database could not be written from the reply until the lease was over.
//
// The write-ahead log overrules them: an outcome that was committed is known,
// whatever was killed afterwards.

// unresolved says why the outcome of an attempt could not be known or recorded before until, or
// returns "". Only an attempt whose dot was read can be unresolved.
func (e *Evidence) unresolved(m *Mail, a *evidence.Attempt, until int64) string {
	if a.DotAt == 0 {
		return ""
	}
	if why := e.replyLost(m, a); why != "" {
		return why
	}
	// The SENT of a later claim may be that of the very attempt which ends at until: commits and the
	// ledger have different clocks.
	if at, ok := committedSent(m, until); ok && (at < until-sameInstant || !m.claimedWithin(a.To, at)) {
		return ""
	}
	return e.faultBeforeSettled(m, a, until)
}

// committedSent returns when the email became SENT in the log, up to until.
func committedSent(m *Mail, until int64) (int64, bool) {
	for i := range m.Transitions {
		if m.Transitions[i].To == stSent && m.Transitions[i].From != stSent && m.Transitions[i].At <= until {
			return m.Transitions[i].At, true
		}
	}
	return 0, false
}

func (m *Mail) claimedWithin(from, to int64) bool {
	return slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return tr.claim && tr.At > from && tr.At <= to })
}

// replyLost says why the reply to an attempt cannot have reached its sender. A
// sender that hung up by itself, before its time limit, has no excuse.
func (e *Evidence) replyLost(m *Mail, a *evidence.Attempt) string {
	if why := inconclusiveReply(a); why != "" {
		return why
	}
	began, limit := e.replyLimit(m, a)
	if waited := a.To - began; limit > 0 && waited+sameInstant >= limit {
		return fmt.Sprintf("its reply came after %d ms, past the sender's limit", waited/1e6)
	}
	if answered(a) {
		return ""
	}
	if name, at := e.crash(a, e.writtenFrom(m, a), a.To+sameInstant); name != "" {
		return fmt.Sprintf("%s was killed at %s, before the reply", name, e.ms(at))
	}
	return ""
}

// writtenFrom is the earliest time at which the sender can have written an attempt. An HTTP request
// needs no answer on its way, so a busy server may read it after its sender has died.
func (e *Evidence) writtenFrom(m *Mail, a *evidence.Attempt) int64 {
	if a.Transport == "smtp" {
		return a.From
	}
	return e.leaseStart(m, a)
}

// replyLimit returns when the sender began to wait for the reply, and for how long. If a rule
// delayed reading the body, the time of the dot is unknown.
func (e *Evidence) replyLimit(m *Mail, a *evidence.Attempt) (began, limit int64) {
	if e.replyDeadline > 0 && !isSMS(a) && a.DotAt > 0 && !strings.Contains(a.Fault, "body:") {
		return a.DotAt, e.replyDeadline.Nanoseconds()
	}
	return e.leaseStart(m, a), e.sendLimit()
}

// faultBeforeSettled looks for a fault that kept the system from recording an
// attempt's outcome before until.
func (e *Evidence) faultBeforeSettled(m *Mail, a *evidence.Attempt, until int64) string {
	recorded := e.recordedBy(a)
	if name, at := e.crash(a, e.writtenFrom(m, a), min(until, recorded)+sameInstant); name != "" {
		return fmt.Sprintf("%s was killed at %s, before it could commit the outcome", name, e.ms(at))
	}
	if name, s := e.stopped(m, a); name != "" {
		return fmt.Sprintf("%s was paused from %s to %s, past its lease", name, e.ms(s.from), e.ms(s.to))
	}
	if name, s := e.missedReply(m, a); name != "" {
		return fmt.Sprintf("%s was paused from %s to %s, past its limit for the reply", name, e.ms(s.from), e.ms(s.to))
	}
	leaseOver := e.leaseStart(m, a) + e.Meta.Lease.Nanoseconds()
	if f := e.databaseUnavailable(recorded+sameInstant, min(until, leaseOver)-sameInstant); f != nil {
		return fmt.Sprintf("%s affected %s from %s to %s: the outcome could not be committed before the lease was over", f.Name, f.Target, e.ms(f.Start), e.ms(f.End))
	}
	return ""
}

// stopped returns a stretch in which the attempt's process was paused: it began
// before the attempt's outcome can have been recorded, and ended after the lease.
func (e *Evidence) stopped(m *Mail, a *evidence.Attempt) (name string, s span) {
	leaseOver := e.leaseStart(m, a) + e.Meta.Lease.Nanoseconds()
	for _, name := range e.makers(a) {
		for _, s := range e.lives[name].pauses {
			if s.from <= e.recordedBy(a)+sameInstant && s.to >= a.From && s.to >= leaseOver-sameInstant {
				return name, s
			}
		}
	}
	return "", span{}
}

// missedReply returns a pause of the attempt's process in which the reply came and the
// sender's limit for it ended. After it the sender may notice the limit first.
func (e *Evidence) missedReply(m *Mail, a *evidence.Attempt) (name string, s span) {
	began, limit := e.replyLimit(m, a)
	for _, name := range e.makers(a) {
		for _, s := range e.lives[name].pauses {
			if limit > 0 && s.from <= a.To+sameInstant && s.to >= a.To && s.to-began+sameInstant >= limit {
				return name, s
			}
		}
	}
	return "", span{}
}

// recordedBy is when the outcome of an attempt must have been recorded: no process writes
// while it is paused or the database is unavailable.
func (e *Evidence) recordedBy(a *evidence.Attempt) int64 {
	by := a.To + e.recordTime
	for before := int64(0); before != by; {
		before = by
		for _, name := range e.makers(a) {
			for _, s := range e.lives[name].pauses {
				if s.from <= by {
					by = max(by, s.to+e.recordTime)
				}
			}
		}
		if f := e.excusing(evidence.LateWrite, overlaps(by-e.recordTime+1, by)); f != nil {
			by = f.End + e.recordTime
			if f.MayExcuse(evidence.Reconnect) {
				by += int64(reconnectPause)
			}
		}
	}
	return by
}

// Bounds of the time that the system may take to record an outcome.
const (
	leastRecordTime = 250 * time.Millisecond
	recordTimes     = 4 // times the 99th percentile
	// reconnectPause is the longest pause of a service between two connections that Postgres refuses.
	reconnectPause = 2 * time.Second
)

// timeToRecord returns how long the system may take to record an outcome. It is measured in the
// run, so it fits a slow machine too. Only recorded outcomes count, so lost ones cannot raise
// it.
func (e *Evidence) timeToRecord() int64 {
	var took []int64
	e.mails(func(m *Mail) {
		if len(m.Attempts) != 1 || !accepted(m.Attempts[0]) {
			return
		}
		if at, ok := committedSent(m, e.End); ok {
			took = append(took, at-m.Attempts[0].To)
		}
	})
	least, most := int64(leastRecordTime), max(e.Meta.Lease.Nanoseconds(), int64(leastRecordTime))
	if len(took) == 0 {
		return most
	}
	slices.Sort(took)
	return min(max(recordTimes*percentile.FromTop(took, 0.01), least), most)
}

func (e *Evidence) hasCause(m *Mail, before, extra *evidence.Attempt) bool {
	return e.unresolved(m, before, extra.DotAt) != "" || e.overtaken(m, extra) != ""
}

// overtaken says why an attempt arrived after another worker had taken over. Its process was
// paused past the lease, or killed before the mail server read the dot.
func (e *Evidence) overtaken(m *Mail, a *evidence.Attempt) string {
	if name, _ := e.death(a, a.From, a.DotAt); name != "" {
		return name + " was killed before the server read its dot"
	}
	if name, s := e.stopped(m, a); name != "" && s.to <= a.DotAt+sameInstant {
		return name + " was paused past its lease and resumed"
	}
	return ""
}

// dotWasOnItsWay reports whether the mail server may have read the dot long after it was
// written. That happens if a rule delayed reading the body, or the sender was already dead.
// Otherwise both times are equal on loopback.
func (e *Evidence) dotWasOnItsWay(a *evidence.Attempt) bool {
	if strings.Contains(a.Fault, "body:") {
		return true
	}
	name, _ := e.death(a, a.From, a.DotAt)
	return name != ""
}

// stoppedDuring names a clean exit that came while the email's row was owned for this attempt, as
// the end of a finding. It returns "" if there was none.
func (e *Evidence) stoppedDuring(m *Mail, a *evidence.Attempt) string {
	name := e.process(a.Client)
	if name == "" || !slices.ContainsFunc(e.lives[name].cleanExits, func(at int64) bool {
		return at >= a.From && at <= e.leaseStart(m, a)+e.Meta.Lease.Nanoseconds()
	}) {
		return ""
	}
	return "; " + name + " got SIGTERM, and had to finish that attempt before it ended"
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
