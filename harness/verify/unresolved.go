package verify

import (
	"fmt"
	"math"
	"slices"
	"sort"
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

// life is what happened to one process.
type life struct {
	deaths []int64
	pauses []span
	// cleanExits are the deaths that excuse no duplicate: see [Evidence.markCleanExits].
	cleanExits []int64
	restarts   []span
	// forcedStops are the times in which a stopping process gave its attempts up: see [Evidence.markForcedStops].
	forcedStops []span
}

type span struct{ from, to int64 }

// sameInstant is how far two timestamps of one event may differ. The ledger records a reply
// after writing it, and the harness a kill after the process is gone. Two busy cores were seen
// to need 100 ms.
const sameInstant = int64(100 * time.Millisecond)

// interrupted reports a death or a pause in [from, to].
func (l *life) interrupted(from, to int64) bool {
	_, ok := l.interruptedAt(from, to)
	return ok
}

// interruptedAt is when the first death or pause in [from, to] began.
func (l *life) interruptedAt(from, to int64) (at int64, ok bool) {
	at = math.MaxInt64
	for _, death := range l.deaths {
		if death >= from && death <= to {
			at = min(at, death)
		}
	}
	for _, s := range l.pauses {
		if s.from <= to && s.to >= from {
			at = min(at, s.from)
		}
	}
	return at, at != math.MaxInt64
}

func (e *Evidence) addProcesses() {
	e.lives = map[string]*life{}
	for _, p := range e.Processes {
		if e.Final != nil && p.At > e.Final.At {
			break // the run is over and the system is being stopped
		}
		l := e.lives[p.Name]
		if l == nil {
			l = &life{}
			e.lives[p.Name] = l
			e.processNames = append(e.processNames, p.Name)
		}
		l.followRestart(p)
		switch p.Event {
		case "killed", "exited":
			l.deaths = append(l.deaths, p.At)
			l.endPause(p.At)
		case "paused":
			l.pauses = append(l.pauses, span{from: p.At, to: e.End})
		case "resumed":
			l.endPause(p.At)
		}
	}
	// "notifyd-10.w3" belongs to notifyd-10, not to notifyd-1.
	slices.SortStableFunc(e.processNames, func(a, b string) int { return len(b) - len(a) })
	e.addSenders()
}

// addSenders finds the processes that send: those whose name, without its number,
// is that of a process which made an attempt. Without attempts it may be any.
func (e *Evidence) addSenders() {
	kind := func(name string) string { return strings.TrimRight(name, "-0123456789") }
	kinds := map[string]bool{}
	for i := range e.Attempts {
		if name := e.process(e.Attempts[i].Client); name != "" {
			kinds[kind(name)] = true
		}
	}
	for _, name := range e.processNames {
		if len(kinds) == 0 || kinds[kind(name)] {
			e.senders = append(e.senders, name)
		}
	}
}

func (l *life) endPause(at int64) {
	if n := len(l.pauses); n > 0 && l.pauses[n-1].to > at {
		l.pauses[n-1].to = at
	}
}

// process names the process that made an attempt: the one whose name the
// client's name starts with. "" when none does.
func (e *Evidence) process(client string) string {
	if name, ok := e.clients[client]; ok {
		return name
	}
	found := ""
	for _, name := range e.processNames {
		rest, ok := strings.CutPrefix(client, name)
		if ok && (rest == "" || !isWordByte(rest[0])) {
			found = name
			break
		}
	}
	e.clients[client] = found
	return found
}

func isWordByte(b byte) bool {
	return b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b == '_'
}

// makers are the processes that may have made an attempt: its own, or, when
// its client's name tells nothing, all.
func (e *Evidence) makers(a *evidence.Attempt) []string {
	if name := e.process(a.Client); name != "" {
		return []string{name}
	}
	return e.processNames
}

// death returns a time in [from, to] at which a process that may have made the
// attempt ended.
func (e *Evidence) death(a *evidence.Attempt, from, to int64) (name string, at int64) {
	for _, name := range e.makers(a) {
		l := e.lives[name]
		i := sort.Search(len(l.deaths), func(i int) bool { return l.deaths[i] >= from })
		if i < len(l.deaths) && l.deaths[i] <= to {
			return name, l.deaths[i]
		}
	}
	return "", 0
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

// leaseStart is when the lease under which an attempt was made began: the
// commit of the latest claim before it, or the attempt's first byte.
func (e *Evidence) leaseStart(m *Mail, a *evidence.Attempt) int64 {
	start := a.From
	for i := range m.Transitions {
		if m.Transitions[i].claim && m.Transitions[i].At <= a.From+sameInstant {
			start = min(m.Transitions[i].At, a.From)
		}
	}
	return start
}

// databaseUnavailable returns a fault that can make writes fail in all of [from, to].
func (e *Evidence) databaseUnavailable(from, to int64) *evidence.Fault {
	return e.excusing(evidence.FailedWrite, func(f *evidence.Fault) bool { return f.Start <= from && f.End >= to })
}

// faultOf returns an installed fault of the server for which applies is true.
func (e *Evidence) faultOf(server evidence.Server, applies func(f *evidence.Fault) bool) *evidence.Fault {
	return e.installed(func(f *evidence.Fault) bool { return f.Breaks(server) && applies(f) })
}

// excusing returns an installed fault that may excuse this, and for which applies is true.
func (e *Evidence) excusing(what evidence.Excuse, applies func(f *evidence.Fault) bool) *evidence.Fault {
	return e.installed(func(f *evidence.Fault) bool { return f.MayExcuse(what) && applies(f) })
}

func (e *Evidence) installed(applies func(f *evidence.Fault) bool) *evidence.Fault {
	for i := range e.Faults {
		if f := &e.Faults[i]; mayHaveActed(f) && applies(f) {
			return f
		}
	}
	return nil
}

// overlaps reports that a fault was in place at some time in [from, to].
func overlaps(from, to int64) func(f *evidence.Fault) bool {
	return func(f *evidence.Fault) bool { return f.Start <= to && f.End >= from }
}

// The servers by their part in an email's way.
const (
	serverDatabase = evidence.Postgres
	serverBroker   = evidence.RabbitMQ
	serverTopic    = evidence.Kafka
	serverMail     = evidence.MailServer
)

// namedByFault reports a fault that names the email itself.
func (e *Evidence) namedByFault(m *Mail) bool {
	return slices.ContainsFunc(e.Faults, func(f evidence.Fault) bool {
		return f.Outcome == evidence.Installed && slices.Contains(f.Keys, m.Key)
	})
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

// madeToFail reports whether a rule of the mail server made the attempt fail. A delay, or a
// disconnect after the reply, does not count.
func madeToFail(a *evidence.Attempt) bool {
	for fault := range strings.SplitSeq(a.Fault, ",") {
		if fault != "" && !strings.HasSuffix(fault, ":delay") && !strings.HasPrefix(fault, "replied:") {
			return true
		}
	}
	return false
}

// sendLimit is the sender's own limit on one attempt, or the lease where it is not
// known.
func (e *Evidence) sendLimit() int64 {
	if e.sendDeadline > 0 {
		return e.sendDeadline.Nanoseconds()
	}
	return e.Meta.Lease.Nanoseconds()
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

// workerAffected reports a fault in [from, to] that can keep a worker from finishing
// an attempt or recording it: of a process that sends, or of the database.
func (e *Evidence) workerAffected(from, to int64) bool {
	return slices.ContainsFunc(e.senders, func(name string) bool { return e.lives[name].interrupted(from, to) }) ||
		e.excusing(evidence.FailedWrite, overlaps(from, to)) != nil
}
