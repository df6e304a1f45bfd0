package verify

import (
	"time"

	"mailproof/harness/evidence"
)

// cancelLead is how long before a scheduled message is due its cancellation must be in Kafka. It covers the
// difference between the clocks.
const cancelLead = 5 * time.Second

var cancelBeatsSchedule = Check{
	Name:      "cancel-beats-schedule",
	Statement: "A scheduled message that is not urgent is never claimed if its cancellation was in Kafka 5 s before the message fell due, whatever holds that event up. The 5 s count from the customer's answer if only a dead or silent Kafka kept the event in the outbox, in an outage of 7 s or more, and no bookingd or notifyd was stopped, started or paused meanwhile.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		e.mails(func(m *Mail) {
			if !e.awaitsEvents(m) {
				return
			}
			due := e.Monotonic(m.SendAfter)
			cancelled, how := e.cancelCountsFrom(m)
			if cancelled > due-int64(cancelLead) {
				return
			}
			r.Looked(1)
			if claim := m.firstClaim(); claim != nil && !e.releasedWithoutOffsets(due, claim.At) {
				r.Slowed(e.unnoticedOutage(m, due, claim.At), m.Key, "claimed %s after it fell due (commit %d), although its cancellation %s %s before it fell due",
					time.Duration(claim.At-due).Round(time.Millisecond), claim.Order, how, time.Duration(due-cancelled).Round(time.Millisecond))
			}
		})
	},
}

// unnoticedOutage returns the span in which a slow notifyd can have missed the outage that kept a cancellation in the
// outbox. It is zero for a cancellation that was in Kafka in time.
func (e *Evidence) unnoticedOutage(m *Mail, due, claimed int64) evidence.Span {
	if e.path().cancelInKafka(m) <= due-int64(cancelLead) {
		return evidence.Span{}
	}
	return between(m.firstCancel(), claimed)
}

// awaitsEvents reports a message that is released only when the events that precede its send_after are stored.
// Its send_after was still in the future when its request was acknowledged.
func (e *Evidence) awaitsEvents(m *Mail) bool {
	if m.SendAfter.IsZero() || m.terms.Urgent || m.Campaign != "" {
		return false
	}
	return m.Confirmed() && m.request().Return < e.Monotonic(m.SendAfter)
}

// cancelCountsFrom returns since when the message's cancellation must win, or math.MaxInt64, and what happened then.
func (e *Evidence) cancelCountsFrom(m *Mail) (at int64, how string) {
	inKafka := e.path().cancelInKafka(m)
	until := e.End
	if claim := m.firstClaim(); claim != nil {
		until = claim.At
	}
	cancel := m.cancelAcknowledged()
	metOutbox := cancel != nil && cancel.Terms.Way == "" && cancel.Return < inKafka
	if metOutbox && e.awaitsKafka() && e.heldByOutageAlone(cancel.Return, inKafka, until) {
		return cancel.Return, "was acknowledged in an outage of Kafka"
	}
	return inKafka, "was in Kafka"
}

// noticedOutage is the length from which notifyd must notice an outage: 5 s, and the time to begin and end a fault.
const noticedOutage = 7 * time.Second

// heldByOutageAlone reports that a cancellation with this answer met a dead or silent Kafka, that nothing else kept it
// from Kafka, and that no process was stopped, started or paused from the outage to the claim.
func (e *Evidence) heldByOutageAlone(answered, inKafka, claimed int64) bool {
	outage := e.installed(func(f *evidence.Fault) bool {
		isForAll := silencesKafka(f.Harm) && len(f.Processes) == 0
		isNoticed := f.End-f.Start >= int64(noticedOutage)
		return isForAll && isNoticed && f.Start <= answered && answered <= f.End+int64(serverRecovery[serverTopic])
	})
	if outage == nil {
		return false
	}
	for _, server := range []evidence.Server{serverDatabase, serverTopic} {
		inOutbox := overlaps(answered-int64(serverRecovery[server]), min(inKafka, claimed))
		if e.faultOf(server, func(f *evidence.Fault) bool { return f != outage && inOutbox(f) }) != nil {
			return false
		}
	}
	return e.allRan(outage.Start, claimed)
}
