package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// A confirmed message outlives every process and connection: the broker delivers it again. So a fault can take an
// email's worker only while the email is claimed, and its message only before the broker has confirmed it, unless
// the fault changes the queues themselves. An outage takes neither, but an email that waits for its end looks lost.

// reconnectTime is how long emails may wait after connections were reset, or after a process was resumed.
const reconnectTime = int64(5 * time.Second)

// neglect is the time from an email's last step to its first recovery since.
type neglect struct {
	span
	mail *Mail
	// claim is set if the last step was a claim.
	claim *claim
	// unconfirmed is the time in which the row was stored, but its message may not have been confirmed. It may be nil.
	unconfirmed *span
}

// neglectBefore returns the neglect that the recovery at index i ended. ok is false for a repeated recovery,
// which has the cause of the first.
func (e *Evidence) neglectBefore(m *Mail, i int) (n neglect, ok bool) {
	n = neglect{span: span{from: e.Start, to: m.Transitions[i].At}, mail: m}
	for j := i - 1; j >= 0; j-- {
		step := &m.Transitions[j]
		switch {
		case e.recovers(step):
			return n, false
		case step.claim:
			claims := e.claims(m)
			n.claim = &claims[slices.IndexFunc(claims, func(c claim) bool { return c.Transition == step })]
			n.from = e.requested(*n.claim) - sameInstant
			return n, true
		case step.From != step.To:
			n.from = e.began(step) - sameInstant
			if step.From != stSending { // after an attempt, the worker keeps its message until the next is confirmed
				n.unconfirmed = &span{from: e.dueFrom(m, n.from), to: e.confirmedBy(m, j, i) + sameInstant}
			}
			return n, true
		}
	}
	return n, true
}

// confirmedBy returns by when the broker had confirmed the message of the step at index step: the row was marked
// as published, or the upload of its campaign was acknowledged. Without either, it is the time of the recovery.
func (e *Evidence) confirmedBy(m *Mail, step, recovery int) int64 {
	by := m.Transitions[recovery].At
	for _, tr := range m.Transitions[step+1 : recovery] {
		if column := e.Columns.Mails.PublishedAt; tr.New[column] != tr.Before[column] {
			by = min(by, tr.At)
		}
	}
	isNewRow := m.Transitions[step].From == ""
	if m.Campaign != "" && isNewRow && m.SendAfter.IsZero() && m.Confirmed() {
		by = min(by, m.request().Return)
	}
	return by
}

// explains reports a fault that can have taken the email's own message or worker, or that the email waited for.
func (e *Evidence) explains(n neglect) bool {
	return e.processExplains(n) || e.installed(func(f *evidence.Fault) bool { return faultExplains(f, n) }) != nil ||
		e.afterOutage(n.mail, max(n.from, n.to-pausedAfterOutage), n.to)
}

func (e *Evidence) processExplains(n neglect) bool {
	if n.claim != nil {
		for _, name := range e.owners(*n.claim) {
			if e.lives[name].withoutCleanExits().interrupted(n.from, n.to) {
				return true
			}
		}
	}
	for _, name := range e.senders {
		if n.unconfirmed != nil && slices.ContainsFunc(e.stops(name), n.unconfirmed.overlaps) {
			return true
		}
		// A paused process keeps the messages that it has prefetched.
		if slices.ContainsFunc(e.lives[name].pauses, func(pause span) bool { return n.waitedFor(pause, reconnectTime) }) {
			return true
		}
	}
	return e.allDown(e.senders, maxRestart).within(n.from, n.to) >= e.sweepGrace
}

// stops returns each death of a process, from the signal that caused it.
func (e *Evidence) stops(name string) (all []span) {
	signals := map[int]int64{} // the first, by process id
	for _, p := range e.Processes {
		if p.Name != name {
			continue
		}
		if _, signalled := signals[p.PID]; !signalled && slices.Contains([]string{"terminated", "killed", "exited"}, p.Event) {
			signals[p.PID] = p.At
		}
		if p.Event == "killed" || p.Event == "exited" {
			all = append(all, span{from: signals[p.PID], to: p.At})
			delete(signals, p.PID)
		}
	}
	return all
}

func faultExplains(f *evidence.Fault, n neglect) bool {
	during := span{from: f.Start, to: f.End}
	switch {
	case cutShort(f):
		return during.overlaps(n.span)
	case !f.MayExcuse(evidence.LostMessage):
		return false
	case f.Effect == evidence.Changed, slices.Contains(f.Keys, n.mail.Key):
		return during.overlaps(n.span)
	case n.claim != nil && f.MayExcuse(evidence.FailedWrite) && during.overlaps(n.span):
		return true
	case n.unconfirmed != nil && during.overlaps(*n.unconfirmed):
		return true
	case f.Effect == evidence.Cut, f.Effect == evidence.AnswerLost:
		return n.waitedFor(during, reconnectTime)
	}
	return n.waitedFor(during, pausedAfterOutage)
}

// waitedFor reports an outage that the email met, and whose backlog may have lasted until the recovery. What
// waited meanwhile needs up to as long again to be sent, once the clients are back.
func (n neglect) waitedFor(outage span, clientsBack int64) bool {
	return outage.overlaps(n.span) && n.to <= 2*outage.to-outage.from+clientsBack
}
