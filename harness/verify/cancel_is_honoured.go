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
		for _, m := range e.Mails.All {
			if got, ok := e.cancellations.receipts[m.Key]; ok {
				checkInTime(e.clock, e.events, m, got, r)
			}
			for i := range m.Transitions {
				checkAfterCancel(e.Columns.Mails, m, &m.Transitions[i], r)
			}
			checkCancelSeen(e.Mails, e.losses, e.Columns.Mails, m, r)
			checkLateClaims(e.config, e.machine, e.delays, m, r)
			checkOvertaken(m, r)
			checkUnstored(e.Mails, e.rows, e.cancellations, m, r)
		}
	},
}

// checkAfterCancel finds a transition towards another attempt after a cancellation was committed.
func checkAfterCancel(columns MailColumns, m *Mail, tr *Transition, r *Report) {
	if !isTrue(tr.Before[columns.CancelAsked]) {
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
func checkCancelSeen(mails *MailIndex, losses *lossRules, columns MailColumns, m *Mail, r *Report) {
	if m.cancelAcknowledged() == nil {
		return
	}
	if m.Alerted(alertParked) && !slices.ContainsFunc(m.Topic, inOneBatch) { // the harness lets Postgres reject that record
		if unread, why := losses.parkedUnread(m); unread {
			r.Breach(m.Key, "%s", why)
		}
	}
	if len(m.Transitions) == 0 {
		return
	}
	r.Looked(1)
	last := m.Transitions[len(m.Transitions)-1]
	if (last.To == stDead || last.To == stUnknown) && !isTrue(last.New[columns.CancelAsked]) {
		r.Slowed(mails.Lifetime(m.Key), m.Key, "its cancellation was acknowledged, and the row is %s and knows nothing of it", last.To)
	}
}

// checkLateClaims finds an email that was claimed long after its cancellation was acknowledged.
// The time counts from the row's creation at the earliest, because the cancellation follows the
// confirmation on the topic.
func checkLateClaims(config *systemConfig, machine machineLoad, delays *delayCauses, m *Mail, r *Report) {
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
		if m.Transitions[i].claim && w.lasted > sharedLimit(config, machine, cancelBound, w) && !delays.brokenBetween(m, since, at, serverDatabase, serverBroker, serverTopic) {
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
func checkInTime(clock runClock, events *eventPath, m *Mail, got receipt, r *Report) {
	r.Looked(1)
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.Order > got.order {
			r.Slowed(piledUp(clock, events, got.later), m.Key, "claimed (commit %d), although %s (commit %d)", tr.Order, got.how, got.order)
			return
		}
	}
}

// piledUp returns the span in which slowness can have left the backlog that the email has passed. It is zero if the
// email passed none.
func piledUp(clock runClock, events *eventPath, m *Mail) evidence.Span {
	if m == nil || !events.passedBacklog(m) {
		return evidence.Span{}
	}
	return between(clock.start, m.Transitions[0].At)
}

// checkUnstored finds a claim after the receipt of a cancellation that may have left no commit.
func checkUnstored(mails *MailIndex, rows *rowLog, cancellations *cancellationLog, m *Mail, r *Report) {
	since, how := cancellations.unstoredReceipt(m)
	if how == "" {
		return
	}
	r.Looked(1)
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && rows.began(tr) > since {
			r.Slowed(heldInMemory(mails, m, tr), m.Key, "claimed (commit %d), although %s", tr.Order, how)
			return
		}
	}
}

// heldInMemory returns the span in which a rebalance can have taken a cancellation from the consumer that had read it.
// It is zero for one that came by HTTP or SQL.
func heldInMemory(mails *MailIndex, m *Mail, claim *Transition) evidence.Span {
	if cancel := m.cancelAcknowledged(); cancel != nil && cancel.Terms.Way.IsAnswered() {
		return evidence.Span{}
	}
	return between(mails.Lifetime(m.Key).From, claim.At)
}
