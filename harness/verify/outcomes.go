package verify

import (
	"math"
	"slices"

	"mailproof/harness/evidence"
)

// Outcomes say what became of the confirmed messages: tickets, requests, reminders and SMS. Unlike
// in [Counts], each message has exactly one outcome.
type Outcomes struct {
	// Confirmed is the sum of the six outcomes below. A message whose request got no response is
	// counted only if the system stored the request and then lost it.
	Confirmed int `json:"confirmed"`
	Delivered int `json:"delivered"` // whatever state the system has for it
	Cancelled int `json:"cancelled"`
	Alerted   int `json:"alerted"` // not delivered: it waits for an operator, with an alert
	Lost      int `json:"lost"`
	Pending   int `json:"pending"`   // the system still worked on it at the time limit
	Discarded int `json:"discarded"` // the provider accepted it and threw it away

	// SMS is how many of Confirmed are no emails.
	SMS int `json:"sms"`
	// Duplicates are the copies after the first. Forbidden of them are not allowed by the policy.
	Duplicates int `json:"duplicates"`
	Forbidden  int `json:"forbidden_duplicates"`
	// Undecided of them are neither allowed nor forbidden: the machine was too busy to tell.
	Undecided int `json:"undecided_duplicates,omitempty"`
	// CancelledButSent is how many of Delivered a cancellation should have stopped. Only [Evaluate] counts them.
	CancelledButSent int `json:"cancelled_but_sent,omitempty"`
	// LostReplies are the attempts that the provider read whole, and whose sender got no reply.
	LostReplies int `json:"lost_replies"`
	// Latency is of the delivered messages, from the time at which each was due.
	Latency Latency `json:"latency_ms"`
}

// Plus returns the sum of both. It has no latency, because percentiles cannot be added.
func (o Outcomes) Plus(p Outcomes) Outcomes {
	return Outcomes{
		Confirmed: o.Confirmed + p.Confirmed, Delivered: o.Delivered + p.Delivered, Cancelled: o.Cancelled + p.Cancelled,
		Alerted: o.Alerted + p.Alerted, Lost: o.Lost + p.Lost, Pending: o.Pending + p.Pending, Discarded: o.Discarded + p.Discarded,
		SMS: o.SMS + p.SMS, Duplicates: o.Duplicates + p.Duplicates, Forbidden: o.Forbidden + p.Forbidden,
		LostReplies: o.LostReplies + p.LostReplies, Undecided: o.Undecided + p.Undecided, CancelledButSent: o.CancelledButSent + p.CancelledButSent,
	}
}

// Outcomes counts the chosen messages. The history must be well-formed.
func (e *Evidence) Outcomes(chosen func(*Mail) bool) Outcomes {
	var o Outcomes
	var delays []float64
	for _, m := range e.Mails.All {
		if !chosen(m) {
			continue
		}
		o.addAttempts(e, m)
		column := o.columnOf(e, m)
		if column == nil {
			continue
		}
		*column++
		o.Confirmed++
		if m.SMS() {
			o.SMS++
		}
		if m.Delivered() {
			due := evidence.Op{Intended: e.Due(m)}
			delays = append(delays, math.Max(0, delay(m, &due)))
		}
	}
	slices.Sort(delays)
	o.Latency = percentiles(delays)
	return o
}

// Due is when a confirmed message could first have been sent: the intended time of the first request that may have
// been stored, or the time for which it was scheduled.
func (e *Evidence) Due(m *Mail) int64 {
	first := m.request().Intended
	for _, o := range m.Ops {
		if asks(o) && o.Outcome != evidence.OpFail {
			first = min(first, o.Intended)
		}
	}
	return e.clock.dueFrom(m, first)
}

// columnOf returns the count that the message belongs to, nil if it was not confirmed.
func (o *Outcomes) columnOf(e *Evidence, m *Mail) *int {
	lost, _ := e.losses.lost(m)
	switch state := m.State(); {
	case lost && !e.losses.isOnlyLate(m):
		return &o.Lost
	case !m.Confirmed():
		return nil
	case lost:
		return &o.Pending
	case m.Delivered():
		return &o.Delivered
	case m.discarded():
		return &o.Discarded
	case e.Ending.waiting(m), state == dead && !m.Alerted(alertDead), state == unknown && !m.Alerted(alertUnknown):
		return &o.Pending
	case state == cancelled, state == "" && m.MayBeCancelled():
		return &o.Cancelled
	default: // without an alert it would be lost
		return &o.Alerted
	}
}

// lacksReply reports an attempt that the provider read whole, and whose sender got no reply.
func lacksReply(a *evidence.Attempt) bool { return a.DotAt != 0 && !answered(a) }

// RepliesToNobody counts those of [Outcomes.LostReplies] whose sender had gone before the reply.
func (e *Evidence) RepliesToNobody() (n int) {
	for _, m := range e.Mails.All {
		for _, a := range m.Attempts {
			if lacksReply(a) && a.PeerGone {
				n++
			}
		}
	}
	return n
}

func (o *Outcomes) addAttempts(e *Evidence, m *Mail) {
	stored := 0
	for _, a := range m.Attempts {
		if a.Stored {
			stored++
		}
		if lacksReply(a) {
			o.LostReplies++
		}
	}
	if stored < 2 {
		return
	}
	allowed, copies := 0, m.Copies()
	undecided := 0
	forgotten := e.faults.excusing(forgottenSend, func(f *evidence.Fault) bool { return cutShort(f) || slices.Contains(f.Keys, m.Key) }) != nil // by a restore
	for i := 1; i < len(copies) && e.config.mayDuplicate(m); i++ {
		followsRestore := forgotten && i == 1
		if followsRestore || e.excuses.explainsCopy(m, copies[i-1], copies[i]) {
			allowed++
		} else if excusesCopy(e.excuses, e.slowness, m, copies[i-1], copies[i]) {
			undecided++
		}
	}
	o.Duplicates += stored - 1
	o.Undecided += undecided
	o.Forbidden += stored - 1 - allowed - undecided
}

// excusesCopy reports that the machine was too slow for a duplicate without a cause to be a failure.
func excusesCopy(excuses *outcomeExcuses, slowness *slownessRules, m *Mail, before, extra *evidence.Attempt) bool {
	return slowness.excuses(Finding{Invariant: "duplicates-explained", Key: m.Key}, excuses.unrecorded(m, before, min(before.From, extra.From)))
}
