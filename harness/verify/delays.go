package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// delayCauses say whether a fault or a restart can have delayed an email. A time limit holds only where none can.
type delayCauses struct {
	clock     runClock
	faults    faultLog
	processes *processLog
	events    *eventPath
}

// brokenBetween reports a fault of a process or of these servers in [from, to] that can delay
// the email. Duplicate records and marketing emails are only load.
func (delays *delayCauses) brokenBetween(m *Mail, from, to int64, servers ...evidence.Server) bool {
	const restart = int64(5 * time.Second) // a process that was killed needs time to start
	for _, l := range delays.processes.lives {
		if l.interrupted(from-restart, to) {
			return true
		}
	}
	if delays.processes.restartingBetween(from, to) {
		return true
	}
	for _, server := range servers {
		// What waited meanwhile needs up to as long again to be sent.
		if delays.faults.ofServer(server, func(f *evidence.Fault) bool {
			return m.DelayedBy(f) && f.Start <= to && 2*f.End-f.Start+restart >= from
		}) != nil {
			return true
		}
	}
	return delays.faults.anyNames(m) || delays.faults.cutShortDuring(from, to) != nil || delays.faults.excusing(evidence.BusyMachine, overlaps(from, to)) != nil
}

// touched reports a message that a fault aims at, or that its provider refused. A fault that can delay everybody
// touches all later messages too, because nothing says how long its backlog lasts.
func (delays *delayCauses) touched(m *Mail, until int64) bool {
	aimedAt := delays.faults.installed(func(f *evidence.Fault) bool { return f.Delays != nil && m.DelayedBy(f) }) != nil
	return aimedAt || slices.ContainsFunc(m.Attempts, refused) ||
		delays.brokenBetween(m, delays.clock.start, until, serverDatabase, serverBroker, serverTopic, m.provider())
}

// workerAffected reports a fault in [from, to] that can keep a worker from finishing
// an attempt or recording it: of a process that sends, or of the database.
func (delays *delayCauses) workerAffected(from, to int64) bool {
	return slices.ContainsFunc(delays.processes.senders, func(name string) bool { return delays.processes.lives[name].interrupted(from, to) }) ||
		delays.faults.excusing(evidence.FailedWrite, overlaps(from, to)) != nil
}

// mayLoseMessage reports a fault in [from, to] that can lose an email's message or worker. It may affect a sending
// process, the database or the broker.
func (delays *delayCauses) mayLoseMessage(m *Mail, from, to int64) bool {
	for _, name := range delays.processes.senders {
		if delays.processes.lives[name].interrupted(from, to) {
			return true
		}
	}
	return delays.faults.excusing(evidence.LostMessage, overlaps(from, to)) != nil || delays.faults.cutShortDuring(from, to) != nil || delays.faults.anyNames(m)
}

// ticketTime returns the time from the acknowledged confirmation to the first claim. If the
// run's faults say which emails they delay, it measures to the delivery instead. ok is false if
// a fault may have delayed the email.
func (delays *delayCauses) ticketTime(m *Mail) (w wait, ok bool) {
	o := m.request()
	i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.claim })
	if o == nil || i < 0 || !m.Confirmed() {
		return wait{}, false
	}
	at := m.Transitions[i].At
	selective := slices.ContainsFunc(delays.faults, func(f evidence.Fault) bool { return f.Delays != nil })
	if copies := m.Copies(); selective && len(copies) > 0 {
		at = copies[0].DotAt
	}
	due := max(o.Return, unlockedAt(m, at))
	if !m.SendAfter.IsZero() {
		due = max(due, delays.clock.monotonic(m.SendAfter)+int64(delays.events.releaseDelay(m)))
	}
	return wait{m.Key, time.Duration(at - due), at}, !delays.brokenBetween(m, o.Call, at, serverDatabase, serverBroker, serverTopic, m.provider())
}

// unlockedAt returns the end of the last transaction that can have kept a worker from the email before at; 0 for none.
func unlockedAt(m *Mail, at int64) (end int64) {
	for _, o := range m.Ops {
		if isSQL(o) && o.Name != "ask" && o.Call < at {
			end = min(o.Return, at)
		}
	}
	return end
}
