package verify

import "slices"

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
func (e *Evidence) neglectBefore(m *Mail, i int) (n neglect, isFirst bool) {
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
