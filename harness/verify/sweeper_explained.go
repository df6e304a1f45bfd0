package verify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// The sweeper recovers an email whose row has been due for a whole grace, because its wake-up message or its worker
// seems lost. A recovery without a cause hides a defect of the normal path.
//
// A confirmed message outlives every process and connection: the broker delivers it again. So a fault can take an
// email's worker only while the email is claimed, and its message only before the broker has confirmed it, unless
// the fault changes the queues themselves. An outage takes neither, but an email that waits for its end looks lost.
var sweeperExplained = Check{
	Name:      "sweeper-explained",
	Statement: "The sweeper recovers an email only after a fault that can have taken its own message or worker: one that met its claim, came before its message was confirmed, or changed the queues. A clean stop takes no worker. An email may also have waited for an unavailable server, for a paused process, or for a whole grace of its lane in which no process sent.",
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		if e.Final.Counters == nil {
			r.skip("no counters were recorded")
			return
		}
		recovered := 0
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				if e.rows.recovers(&m.Transitions[i]) {
					recovered++
					r.Looked(1)
					checkRecovery(e, m, i, r)
				}
			}
		}
		checkRecoveryCounters(e, recovered, r)
	},
}

// checkRecovery looks for the cause of the recovery at index i.
func checkRecovery(e *Evidence, m *Mail, i int, r *Report) {
	tr := &m.Transitions[i]
	since, explained := explainRecovery(e, m, i)
	if !explained {
		r.Missed(since, tr.At, m.Key, "the sweeper recovered it at %s, %s after its last step (%s), and no fault can have taken its message or its worker since",
			e.clock.ms(tr.At), time.Duration(tr.At-since).Round(time.Millisecond), tr.From)
	}
}

// explainRecovery returns the time of the email's last step, and whether a fault since then explains the recovery.
func explainRecovery(e *Evidence, m *Mail, i int) (since int64, explained bool) {
	if !e.config.statesSweepGrace() {
		return anyFaultExplains(e.faults, e.rows, e.delays, m, i)
	}
	n, isFirst := neglectBefore(e.clock, e.rows, m, i)
	if !isFirst { // a repeated recovery has the cause of the first
		return n.from, true
	}
	return n.from, hasOwnCause(e.config, e.faults, e.processes, n)
}

// hasOwnCause reports something that can have taken the email's own message or worker, or that the email waited for.
// n is the time from the email's last step to its recovery.
func hasOwnCause(config *systemConfig, faults faultLog, processes *processLog, n neglect) bool {
	switch {
	case lostItsWorker(processes, n), lostItsPublisher(processes, n), waitedForPausedProcess(processes, n), hadNoSender(config, processes, n):
		return true
	case faults.installed(func(f *evidence.Fault) bool { return faultExplains(f, n) }) != nil:
		return true
	}
	return faults.afterOutage(n.mail, max(n.from, n.to-pausedAfterOutage), n.to)
}

// lostItsWorker reports that a process which may have held the email's claim was interrupted. A clean stop finishes
// its claims.
func lostItsWorker(processes *processLog, n neglect) bool {
	if n.claim == nil {
		return false
	}
	return slices.ContainsFunc(processes.owners(*n.claim), func(name string) bool {
		return processes.lives[name].withoutCleanExits().interrupted(n.from, n.to)
	})
}

// lostItsPublisher reports that a sending process stopped before the broker had confirmed the email's message.
func lostItsPublisher(processes *processLog, n neglect) bool {
	if n.unconfirmed == nil {
		return false
	}
	return slices.ContainsFunc(processes.senders, func(name string) bool {
		return slices.ContainsFunc(processes.stops(name), n.unconfirmed.overlaps)
	})
}

// waitedForPausedProcess reports a pause of a sending process, which keeps the messages that it has prefetched.
func waitedForPausedProcess(processes *processLog, n neglect) bool {
	return slices.ContainsFunc(processes.senders, func(name string) bool {
		return slices.ContainsFunc(processes.lives[name].pauses, func(pause span) bool { return n.waitedFor(pause, reconnectTime) })
	})
}

// hadNoSender reports that all sending processes were down for a whole grace of the email's lane.
func hadNoSender(config *systemConfig, processes *processLog, n neglect) bool {
	return processes.allDown(processes.senders, maxRestart).within(n.from, n.to) >= graceOf(config, n.mail)
}

// graceOf returns the sweeper's grace in the email's lane.
func graceOf(config *systemConfig, m *Mail) time.Duration {
	if m.Campaign != "" {
		return config.sweepGrace
	}
	return cmp.Or(config.ticketGrace, config.sweepGrace)
}

// faultExplains reports that an injected fault can have taken the email's message or worker, or has kept it waiting.
func faultExplains(f *evidence.Fault, n neglect) bool {
	during := span{from: f.Start, to: f.End}
	changesItsQueue := f.Effect == evidence.Changed || slices.Contains(f.Keys, n.mail.Key)
	metItsClaim := n.claim != nil && f.MayExcuse(evidence.FailedWrite) && during.overlaps(n.span)
	metUnconfirmedMessage := n.unconfirmed != nil && during.overlaps(*n.unconfirmed)
	switch {
	case cutShort(f):
		return during.overlaps(n.span)
	case !f.MayExcuse(evidence.LostMessage):
		return false
	case changesItsQueue:
		return during.overlaps(n.span)
	case metItsClaim, metUnconfirmedMessage:
		return true
	case f.Effect == evidence.Cut, f.Effect == evidence.AnswerLost:
		return n.waitedFor(during, reconnectTime)
	}
	return n.waitedFor(during, pausedAfterOutage)
}

// checkRecoveryCounters compares the system's count of recoveries with the log. A higher count
// needs a fault that can lose messages.
func checkRecoveryCounters(e *Evidence, recovered int, r *Report) {
	total := 0.0
	var names []string
	for _, name := range slices.Sorted(maps.Keys(e.Final.Counters)) {
		if strings.Contains(name, "rescue") {
			r.Looked(1)
			if n := e.Final.Counters[name]; n > 0 {
				total += n
				names = append(names, fmt.Sprintf("%s counts %.0f", name, n))
			}
		}
	}
	if int(total) > recovered && !mayLoseAlert(e) {
		// A lease also runs out on a machine that is too busy.
		r.Missed(e.clock.start, e.clock.end, "", "%s, and no fault affected a process, the database or the broker", strings.Join(names, ", "))
	}
}

// mayLoseAlert reports a fault that can come between a row's last change and its dead letter or alert. The sweeper
// counts those recoveries without a change of the row. A clean stop is no such fault.
func mayLoseAlert(e *Evidence) bool {
	if !e.config.statesSweepGrace() {
		return e.delays.mayLoseMessage(&Mail{}, e.clock.start, e.clock.end)
	}
	crashed := func(name string) bool {
		return e.processes.lives[name].withoutCleanExits().interrupted(e.clock.start, e.clock.end)
	}
	return slices.ContainsFunc(e.processes.senders, crashed) || e.faults.cutShortDuring(e.clock.start, e.clock.end) != nil ||
		e.faults.excusing(evidence.LostMessage, overlaps(e.clock.start, e.clock.end)) != nil
}

// neglect is the time from an email's last step to its first recovery since.
type neglect struct {
	span
	mail *Mail
	// claim is set if the last step was a claim.
	claim *claim
	// unconfirmed is the time in which the row was stored, but its message may not have been confirmed. It may be nil.
	unconfirmed *span
}

// neglectBefore returns the neglect that the recovery at index i ended. isFirst is false for a repeated recovery,
// which has the cause of the first.
func neglectBefore(clock runClock, rows *rowLog, m *Mail, i int) (n neglect, isFirst bool) {
	n = neglect{span: span{from: clock.start, to: m.Transitions[i].At}, mail: m}
	for j := i - 1; j >= 0; j-- {
		step := &m.Transitions[j]
		switch {
		case rows.recovers(step):
			return n, false
		case step.claim:
			claims := m.claims()
			n.claim = &claims[slices.IndexFunc(claims, func(c claim) bool { return c.Transition == step })]
			n.from = rows.requested(*n.claim) - sameInstant
			return n, true
		case step.From != step.To:
			n.from = rows.began(step) - sameInstant
			if step.From != stSending { // after an attempt, the worker keeps its message until the next is confirmed
				n.unconfirmed = &span{from: clock.dueFrom(m, n.from), to: confirmedBy(rows.columns, m, j, i) + sameInstant}
			}
			return n, true
		}
	}
	return n, true
}

// confirmedBy returns by when the broker had confirmed the message of the step at index step: the row was marked
// as published, or the upload of its campaign was acknowledged. Without either, it is the time of the recovery.
func confirmedBy(columns MailColumns, m *Mail, step, recovery int) int64 {
	by := m.Transitions[recovery].At
	for _, tr := range m.Transitions[step+1 : recovery] {
		if column := columns.PublishedAt; tr.New[column] != tr.Before[column] {
			by = min(by, tr.At)
		}
	}
	isNewRow := m.Transitions[step].From == ""
	if m.Campaign != "" && isNewRow && m.SendAfter.IsZero() && m.Confirmed() {
		by = min(by, m.request().Return)
	}
	return by
}

// waitedFor reports an outage that the email met, and whose backlog may have lasted until the recovery. What
// waited meanwhile needs up to as long again to be sent, once the clients are back.
func (n neglect) waitedFor(outage span, clientsBack int64) bool {
	return outage.overlaps(n.span) && n.to <= 2*outage.to-outage.from+clientsBack
}
