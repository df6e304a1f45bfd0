package verify

import (
	"time"

	"mailproof/harness/evidence"
)

// cancelLead is how long before a scheduled message is due its cancellation must be in Kafka. It covers the
// difference between the clocks.
const cancelLead = 5 * time.Second

// A customer books, gets a reminder scheduled, and cancels. The cancellation travels from bookingd's outbox through
// Kafka to notifyd, which must read it before a worker claims the reminder. So notifyd releases a scheduled message
// only when it has stored all earlier events, and after an outage of Kafka it also waits for the outbox.
var cancelBeatsSchedule = Check{
	Name:      "cancel-beats-schedule",
	Statement: "A scheduled message that is not urgent is never claimed if its cancellation was in Kafka 5 s before the message fell due, whatever holds that event up. The 5 s count from the customer's answer if only a dead or silent Kafka kept the event in the outbox, in an outage of 7 s or more, and no bookingd or notifyd was stopped, started or paused meanwhile.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run:       checkCancelBeatsSchedule,
}

func checkCancelBeatsSchedule(e *Evidence, r *Report) {
	for _, m := range e.Mails.All {
		if !awaitsEvents(e.clock, m) {
			continue
		}
		due := e.clock.monotonic(m.SendAfter)
		cancelled, how := cancelCountsFrom(e, m)
		if cancelled > due-int64(cancelLead) {
			continue // it was not cancelled, or too late to be sure of winning
		}
		r.Looked(1)
		claim := m.firstClaim()
		if claim == nil || releasedWithoutOffsets(e.config, e.faults, due, claim.At) {
			continue
		}
		r.Slowed(unnoticedOutage(e.events, m, due, claim.At), m.Key,
			"claimed %s after it fell due (commit %d), although its cancellation %s %s before it fell due",
			time.Duration(claim.At-due).Round(time.Millisecond), claim.Order, how, time.Duration(due-cancelled).Round(time.Millisecond))
	}
}

// unnoticedOutage returns the span in which a slow notifyd can have missed the outage that kept a cancellation in the
// outbox. It is zero for a cancellation that was in Kafka in time.
func unnoticedOutage(events *eventPath, m *Mail, due, claimed int64) evidence.Span {
	if events.cancelInKafka(m) <= due-int64(cancelLead) {
		return evidence.Span{}
	}
	return between(m.firstCancel(), claimed)
}

// awaitsEvents reports a message that is released only when the events that precede its send_after are stored.
// Its send_after was still in the future when its request was acknowledged.
func awaitsEvents(clock runClock, m *Mail) bool {
	if m.SendAfter.IsZero() || m.terms.Urgent || m.Campaign != "" {
		return false
	}
	return m.Confirmed() && m.request().Return < clock.monotonic(m.SendAfter)
}

// cancelCountsFrom returns since when the message's cancellation must win, or math.MaxInt64, and what happened then.
func cancelCountsFrom(e *Evidence, m *Mail) (at int64, how string) {
	inKafka := e.events.cancelInKafka(m)
	until := e.clock.end
	if claim := m.firstClaim(); claim != nil {
		until = claim.At
	}
	cancel := m.cancelAcknowledged()
	isOfBooking := cancel != nil && cancel.Terms.Way == "" // the cancellations of other services pass no outbox
	waitedInOutbox := isOfBooking && cancel.Return < inKafka
	if waitedInOutbox && e.config.awaitsKafka() && heldByOutageAlone(e.faults, e.processes, cancel.Return, inKafka, until) {
		return cancel.Return, "was acknowledged in an outage of Kafka"
	}
	return inKafka, "was in Kafka"
}

// noticedOutage is the length from which notifyd must notice an outage: 5 s, and the time to begin and end a fault.
const noticedOutage = 7 * time.Second

// heldByOutageAlone reports that a cancellation with this answer met a dead or silent Kafka, that nothing else kept it
// from Kafka, and that no process was stopped, started or paused from the outage to the claim.
func heldByOutageAlone(faults faultLog, processes *processLog, answered, inKafka, claimed int64) bool {
	outage := faults.installed(func(f *evidence.Fault) bool {
		isForAll := silencesKafka(f.Harm) && len(f.Processes) == 0
		isNoticed := f.End-f.Start >= int64(noticedOutage)
		return isForAll && isNoticed && f.Start <= answered && answered <= f.End+int64(serverRecovery[serverTopic])
	})
	if outage == nil {
		return false
	}
	for _, server := range []evidence.Server{serverDatabase, serverTopic} {
		inOutbox := overlaps(answered-int64(serverRecovery[server]), min(inKafka, claimed))
		if faults.ofServer(server, func(f *evidence.Fault) bool { return f != outage && inOutbox(f) }) != nil {
			return false
		}
	}
	return processes.allRan(outage.Start, claimed)
}
