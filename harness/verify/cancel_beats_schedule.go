package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// cancelLead is how long before a scheduled message is due its cancellation must be in Kafka. It covers the
// difference between the clocks.
const cancelLead = 5 * time.Second

var cancelBeatsSchedule = rule{
	name:      "cancel-beats-schedule",
	statement: "A scheduled message that is not urgent is never claimed if its cancellation was in Kafka 5 s before the message fell due, whatever holds that event up. Only a Kafka that was dead or silent while the message waited excuses a claim.",
	needs:     needsWAL,
	rare:      true,
	namedOnly: true,
	check: func(e *Evidence, r *report) {
		e.mails(func(m *Mail) {
			if !e.awaitsEvents(m) {
				return
			}
			due := e.Monotonic(m.SendAfter)
			inKafka := e.path().cancelInKafka(m)
			if inKafka > due-int64(cancelLead) {
				return
			}
			r.looked(1)
			if claim := m.firstClaim(); claim != nil && !e.withoutOffsets(due, claim.At) {
				r.breach(m.Key, "claimed %s after it fell due (commit %d), although its cancellation was in Kafka %s before it fell due",
					time.Duration(claim.At-due).Round(time.Millisecond), claim.Order, time.Duration(due-inKafka).Round(time.Millisecond))
			}
		})
	},
}

// awaitsEvents reports a message that is released only when the events that precede its send_after are stored.
// Its send_after was still in the future when its request was acknowledged.
func (e *Evidence) awaitsEvents(m *Mail) bool {
	if m.SendAfter.IsZero() || m.terms.Urgent || m.Campaign != "" {
		return false
	}
	return m.Confirmed() && m.request().Return < e.Monotonic(m.SendAfter)
}

// withoutOffsets reports a fault after which Kafka may have answered no request in [from, to]. A broker that only
// rejects records, or resets connections, still gives the offsets.
func (e *Evidence) withoutOffsets(from, to int64) bool {
	silencing := []evidence.Effect{evidence.Killed, evidence.Stopped, evidence.Paused, evidence.Stalled, evidence.Mixed}
	return e.faultOf(serverTopic, func(f *evidence.Fault) bool {
		return slices.Contains(silencing, f.Effect) && overlaps(from-int64(serverRecovery[serverTopic]), to)(f)
	}) != nil
}

// releaseDelay is how long after its send_after the message may wait for a backlog of events.
func (e *Evidence) releaseDelay(m *Mail) time.Duration {
	if e.Meta.Params[evidence.ParamAwaitsEvents] == "" || m.terms.Urgent || m.Campaign != "" {
		return 0
	}
	return timeToStore(len(e.path().backlog.at(e.Monotonic(m.SendAfter))))
}
