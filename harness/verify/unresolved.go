package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/percentile"
)

// outcomeExcuses says why a sender could not know or record the outcome of an attempt.
//
// An email may be sent again, given up or left UNKNOWN only for a cause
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
type outcomeExcuses struct {
	// recordTime is how long the system may take to record an outcome.
	recordTime int64

	clock     runClock
	config    *systemConfig
	faults    faultLog
	processes *processLog
	rows      *rowLog
}

// unresolved says why the outcome of an attempt could not be known or recorded before until, or
// returns "". Only an attempt whose dot was read can be unresolved.
func (excuses *outcomeExcuses) unresolved(m *Mail, a *evidence.Attempt, until int64) string {
	if a.DotAt == 0 {
		return ""
	}
	if why := excuses.replyLost(m, a); why != "" {
		return why
	}
	// The SENT of a later claim may be that of the very attempt which ends at until: commits and the
	// ledger have different clocks.
	if at, ok := committedSent(m, until); ok && (at < until-sameInstant || !claimedWithin(m, a.To, at)) {
		return ""
	}
	return excuses.faultBeforeSettled(m, a, until)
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

func claimedWithin(m *Mail, from, to int64) bool {
	return slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return tr.claim && tr.At > from && tr.At <= to })
}

// replyLost says why the reply to an attempt cannot have reached its sender. A
// sender that hung up by itself, before its time limit, has no excuse.
func (excuses *outcomeExcuses) replyLost(m *Mail, a *evidence.Attempt) string {
	if why := inconclusiveReply(a); why != "" {
		return why
	}
	began, limit := excuses.replyLimit(m, a)
	if waited := a.To - began; limit > 0 && waited+sameInstant >= limit {
		return fmt.Sprintf("its reply came after %d ms, past the sender's limit", waited/1e6)
	}
	if answered(a) {
		return ""
	}
	if name, at := excuses.processes.crash(a, excuses.writtenFrom(m, a), a.To+sameInstant); name != "" {
		return fmt.Sprintf("%s was killed at %s, before the reply", name, excuses.clock.ms(at))
	}
	return ""
}

// writtenFrom is the earliest time at which the sender can have written an attempt. An HTTP request
// needs no answer on its way, so a busy server may read it after its sender has died.
func (excuses *outcomeExcuses) writtenFrom(m *Mail, a *evidence.Attempt) int64 {
	if a.Transport == "smtp" {
		return a.From
	}
	return m.leaseStart(a)
}

// replyLimit returns when the sender began to wait for the reply, and for how long. If a rule
// delayed reading the body, the time of the dot is unknown.
func (excuses *outcomeExcuses) replyLimit(m *Mail, a *evidence.Attempt) (began, limit int64) {
	if excuses.config.replyDeadline > 0 && !isSMS(a) && a.DotAt > 0 && !strings.Contains(a.Fault, "body:") {
		return a.DotAt, excuses.config.replyDeadline.Nanoseconds()
	}
	return m.leaseStart(a), excuses.config.sendLimit()
}

// faultBeforeSettled looks for a fault that kept the system from recording an
// attempt's outcome before until.
func (excuses *outcomeExcuses) faultBeforeSettled(m *Mail, a *evidence.Attempt, until int64) string {
	recorded := excuses.recordedBy(a)
	if name, at := excuses.processes.crash(a, excuses.writtenFrom(m, a), min(until, recorded)+sameInstant); name != "" {
		return fmt.Sprintf("%s was killed at %s, before it could commit the outcome", name, excuses.clock.ms(at))
	}
	if name, s := excuses.pausedPastLease(m, a); name != "" {
		return fmt.Sprintf("%s was paused from %s to %s, past its lease", name, excuses.clock.ms(s.from), excuses.clock.ms(s.to))
	}
	if name, s := excuses.missedReply(m, a); name != "" {
		return fmt.Sprintf("%s was paused from %s to %s, past its limit for the reply", name, excuses.clock.ms(s.from), excuses.clock.ms(s.to))
	}
	leaseOver := m.leaseStart(a) + excuses.config.Lease.Nanoseconds()
	if f := excuses.faults.databaseUnavailable(recorded+sameInstant, min(until, leaseOver)-sameInstant); f != nil {
		return fmt.Sprintf("%s affected %s from %s to %s: the outcome could not be committed before the lease was over", f.Name, f.Target, excuses.clock.ms(f.Start), excuses.clock.ms(f.End))
	}
	return ""
}

// pausedPastLease returns a stretch in which the attempt's process was paused: it began
// before the attempt's outcome can have been recorded, and ended after the lease.
func (excuses *outcomeExcuses) pausedPastLease(m *Mail, a *evidence.Attempt) (name string, s span) {
	leaseOver := m.leaseStart(a) + excuses.config.Lease.Nanoseconds()
	for _, name := range excuses.processes.makers(a) {
		for _, s := range excuses.processes.lives[name].pauses {
			if s.from <= excuses.recordedBy(a)+sameInstant && s.to >= a.From && s.to >= leaseOver-sameInstant {
				return name, s
			}
		}
	}
	return "", span{}
}

// missedReply returns a pause of the attempt's process in which the reply came and the
// sender's limit for it ended. After it the sender may notice the limit first.
func (excuses *outcomeExcuses) missedReply(m *Mail, a *evidence.Attempt) (name string, s span) {
	began, limit := excuses.replyLimit(m, a)
	for _, name := range excuses.processes.makers(a) {
		for _, s := range excuses.processes.lives[name].pauses {
			if limit > 0 && s.from <= a.To+sameInstant && s.to >= a.To && s.to-began+sameInstant >= limit {
				return name, s
			}
		}
	}
	return "", span{}
}

// recordedBy is when the outcome of an attempt must have been recorded: no process writes
// while it is paused or the database is unavailable.
func (excuses *outcomeExcuses) recordedBy(a *evidence.Attempt) int64 {
	by := a.To + excuses.recordTime
	for before := int64(0); before != by; {
		before = by
		for _, name := range excuses.processes.makers(a) {
			for _, s := range excuses.processes.lives[name].pauses {
				if s.from <= by {
					by = max(by, s.to+excuses.recordTime)
				}
			}
		}
		if f := excuses.faults.excusing(evidence.LateWrite, overlaps(by-excuses.recordTime+1, by)); f != nil {
			by = f.End + excuses.recordTime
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
func timeToRecord(clock runClock, config *systemConfig, mails *MailIndex) int64 {
	var took []int64
	for _, m := range mails.All {
		if len(m.Attempts) != 1 || !accepted(m.Attempts[0]) {
			continue
		}
		if at, ok := committedSent(m, clock.end); ok {
			took = append(took, at-m.Attempts[0].To)
		}
	}
	least := int64(leastRecordTime)
	most := max(config.Lease.Nanoseconds(), least)
	if len(took) == 0 {
		return most
	}
	slices.Sort(took)
	return min(max(recordTimes*percentile.FromTop(took, 0.01), least), most)
}

func (excuses *outcomeExcuses) explainsCopy(m *Mail, before, extra *evidence.Attempt) bool {
	return excuses.unresolved(m, before, extra.DotAt) != "" || excuses.overtaken(m, extra) != ""
}

// overtaken says why an attempt arrived after another worker had taken over. Its process was
// paused past the lease, or killed before the mail server read the dot.
func (excuses *outcomeExcuses) overtaken(m *Mail, a *evidence.Attempt) string {
	if name, _ := excuses.processes.death(a, a.From, a.DotAt); name != "" {
		return name + " was killed before the server read its dot"
	}
	if name, s := excuses.pausedPastLease(m, a); name != "" && s.to <= a.DotAt+sameInstant {
		return name + " was paused past its lease and resumed"
	}
	return ""
}

// dotWasOnItsWay reports whether the mail server may have read the dot long after it was
// written. That happens if a rule delayed reading the body, or the sender was already dead.
// Otherwise both times are equal on loopback.
func (excuses *outcomeExcuses) dotWasOnItsWay(a *evidence.Attempt) bool {
	if strings.Contains(a.Fault, "body:") {
		return true
	}
	name, _ := excuses.processes.death(a, a.From, a.DotAt)
	return name != ""
}

// stoppedDuring names a clean exit that came while the email's row was owned for this attempt, as
// the end of a finding. It returns "" if there was none.
func (excuses *outcomeExcuses) stoppedDuring(m *Mail, a *evidence.Attempt) string {
	name := excuses.processes.ofClient(a.Client)
	if name == "" || !slices.ContainsFunc(excuses.processes.lives[name].cleanExits, func(at int64) bool {
		return at >= a.From && at <= m.leaseStart(a)+excuses.config.Lease.Nanoseconds()
	}) {
		return ""
	}
	return "; " + name + " got SIGTERM, and had to finish that attempt before it ended"
}

// unrecorded returns the span in which slowness can have kept the system from knowing or recording the outcome of
// attempt a: a claim of the email timed out, or the sender was killed before its commit. since is when the first
// attempt that the finding is about began.
func (excuses *outcomeExcuses) unrecorded(m *Mail, a *evidence.Attempt, since int64) evidence.Span {
	c := ownClaim(m.claims(), a)
	if c != nil && c.next != stSent && a.DotAt > 0 {
		if name, at := excuses.processes.crash(a, a.To, min(c.end, c.At+excuses.config.Lease.Nanoseconds())); name != "" {
			return between(a.To, at)
		}
	}
	if !excuses.config.measuresStalls() {
		return excuses.replyTimeoutOfEarlierRelease(c, a)
	}
	if c != nil && excuses.stoppedDuring(m, a) != "" && excuses.rows.leftToLease(*c) {
		return evidence.Span{} // its process had the time to end cleanly
	}
	if a.Transport != "smtp" { // a slow server may read a request long after its claim has ended
		return excuses.rows.overruns(m)
	}
	return excuses.rows.overrunsSince(m, since)
}
