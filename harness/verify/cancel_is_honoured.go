package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// cancelBound is how long after an acknowledged cancellation an email may still be claimed. On
// a busy machine it needed 4 s to reach the mail service.
const cancelBound = 20 * time.Second

var cancelIsHonoured = Check{
	Name:      "cancel-is-honoured",
	Statement: "No attempt begins after notifyd or monolithd has received a cancellation: the order of the commits and of the topic says when that was. That includes a cancellation which has failed, is parked, or is in the Kafka batch of the request, and each message that it names: ticket, SMS, reminder, request or second sending. An email whose cancellation precedes its confirmation on the topic gets no attempt. An email that an acknowledged cancellation found unsent ends CANCELLED, or stays UNKNOWN with the cancellation recorded. Unless a fault delays the cancellation, no attempt begins more than 20 s after it was acknowledged.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses, // a schedule may have no cancellation
	Run: func(e *Evidence, r *Report) {
		receipts := e.receipts()
		e.mails(func(m *Mail) {
			if got, ok := receipts[m.Key]; ok {
				checkInTime(e, m, got, r)
			}
			for i := range m.Transitions {
				checkAfterCancel(e, m, &m.Transitions[i], r)
			}
			checkCancelSeen(e, m, r)
			checkLateClaims(e, m, r)
			checkOvertaken(m, r)
			checkUnstored(e, m, r)
		})
	},
}

// checkAfterCancel finds a transition towards another attempt after a cancellation was committed.
func checkAfterCancel(e *Evidence, m *Mail, tr *Transition, r *Report) {
	if !isTrue(tr.Before[e.Columns.Mails.CancelAsked]) {
		return
	}
	r.Looked(1)
	switch {
	case tr.claim:
		r.Breach(m.Key, "claimed, although its cancellation had been committed (commit %d)", tr.Order)
	case tr.From == stSending && (tr.To == stFailed || tr.To == stPending):
		r.Breach(m.Key, "%s → %s, although its cancellation had been committed: it will be tried again (commit %d)", tr.From, tr.To, tr.Order)
	}
}

// checkCancelSeen finds an acknowledged cancellation that was parked, or that the row does not
// record. For a SENT or EXPIRED row it came too late.
func checkCancelSeen(e *Evidence, m *Mail, r *Report) {
	if m.cancelAcknowledged() == nil {
		return
	}
	if m.Alerted(alertParked) && !slices.ContainsFunc(m.Topic, inOneBatch) { // the harness lets Postgres reject that record
		if unread, why := e.parkedUnread(m); unread {
			r.Breach(m.Key, "%s", why)
		}
	}
	if len(m.Transitions) == 0 {
		return
	}
	r.Looked(1)
	last := m.Transitions[len(m.Transitions)-1]
	if (last.To == stDead || last.To == stUnknown) && !isTrue(last.New[e.Columns.Mails.CancelAsked]) {
		r.Slowed(e.Lifetime(m.Key), m.Key, "its cancellation was acknowledged, and the row is %s and knows nothing of it", last.To)
	}
}

// checkLateClaims finds an email that was claimed long after its cancellation was acknowledged.
// The time counts from the row's creation at the earliest, because the cancellation follows the
// confirmation on the topic.
func checkLateClaims(e *Evidence, m *Mail, r *Report) {
	cancel := m.cancelAcknowledged()
	if cancel == nil || len(m.Transitions) == 0 {
		return
	}
	if cancel.Terms.Way.IsAnswered() {
		checkClaimsAfter(m, cancel, r)
		return
	}
	since := max(cancel.Return, m.Transitions[0].At)
	for i := range m.Transitions {
		at := m.Transitions[i].At
		w := wait{m.Key, time.Duration(at - since), at}
		if m.Transitions[i].claim && w.lasted > e.shared(cancelBound, w) && !e.brokenBetween(m, since, at, serverDatabase, serverBroker, serverTopic) {
			r.Missed(since, at, m.Key, "claimed %s after its cancellation had been acknowledged (commit %d)", w.lasted.Round(time.Millisecond), m.Transitions[i].Order)
		}
	}
}

// checkClaimsAfter is for a cancellation that the mail service itself has acknowledged.
func checkClaimsAfter(m *Mail, cancel *evidence.Op, r *Report) {
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.At > cancel.Return+sameInstant {
			r.Breach(m.Key, "claimed %d ms after the mail service had acknowledged its cancellation (commit %d)", (tr.At-cancel.Return)/1e6, tr.Order)
		}
	}
}

// checkOvertaken finds an email that was sent although the mail service read its cancellation first.
func checkOvertaken(m *Mail, r *Report) {
	if !m.Overtaken() {
		return
	}
	r.Looked(1)
	if len(m.Attempts) > 0 {
		r.Breach(m.Key, "sent, although its cancellation precedes its confirmation on the topic")
	}
}

// checkInTime finds a claim after the receipt of the email's cancellation.
func checkInTime(e *Evidence, m *Mail, got receipt, r *Report) {
	r.Looked(1)
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.Order > got.order {
			r.Slowed(e.piledUp(got.later), m.Key, "claimed (commit %d), although %s (commit %d)", tr.Order, got.how, got.order)
			return
		}
	}
}

// piledUp returns the span in which slowness can have left the backlog that the email has passed. It is zero if the
// email passed none.
func (e *Evidence) piledUp(m *Mail) evidence.Span {
	if m == nil || !e.passedBacklog(m) {
		return evidence.Span{}
	}
	return between(e.Start, m.Transitions[0].At)
}

// checkUnstored finds a claim after the receipt of a cancellation that may have left no commit.
func checkUnstored(e *Evidence, m *Mail, r *Report) {
	since, how := e.unstoredReceipt(m)
	if how == "" {
		return
	}
	r.Looked(1)
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && e.began(tr) > since {
			r.Slowed(e.heldInMemory(m, tr), m.Key, "claimed (commit %d), although %s", tr.Order, how)
			return
		}
	}
}

// heldInMemory returns the span in which a rebalance can have taken a cancellation from the consumer that had read it.
// It is zero for one that came by HTTP or SQL.
func (e *Evidence) heldInMemory(m *Mail, claim *Transition) evidence.Span {
	if cancel := m.cancelAcknowledged(); cancel != nil && cancel.Terms.Way.IsAnswered() {
		return evidence.Span{}
	}
	return between(e.Lifetime(m.Key).From, claim.At)
}
