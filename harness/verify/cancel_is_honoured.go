package verify

import (
	"time"

	"mailproof/harness/evidence"
)

// cancelBound is how long after an acknowledged cancel an email may still be claimed. On a busy
// machine the cancel needed 4 s to reach the mail service.
const cancelBound = 20 * time.Second

var cancelIsHonoured = rule{
	name:      "cancel-is-honoured",
	statement: "No attempt begins after the mail service has committed a cancellation. An email whose cancellation precedes its confirmation on the topic gets no attempt. An email that an acknowledged cancellation found unsent ends CANCELLED, or stays UNKNOWN with the cancellation recorded. Unless a fault delays the cancellation, no attempt begins more than 20 s after it was acknowledged; beside n other variants of the run, n+1 times as long.",
	needs:     needsWAL,
	rare:      true, // whether anybody cancelled is the schedule's to say
	check: func(e *Evidence, r *report) {
		e.mails(func(m *Mail) {
			for i := range m.Moves {
				checkAfterCancel(e, m, &m.Moves[i], r)
			}
			checkCancelSeen(e, m, r)
			checkLateClaims(e, m, r)
			checkOvertaken(m, r)
		})
	},
}

// checkAfterCancel evaluates one transition of a row whose cancel had been asked
// for: it must not lead towards another attempt.
func checkAfterCancel(e *Evidence, m *Mail, mv *Move, r *report) {
	if !isTrue(mv.Before[e.Columns.Mails.CancelAsked]) {
		return
	}
	r.looked(1)
	switch {
	case mv.claim:
		r.breach(m.Key, "claimed, although its cancel had been committed (commit %d)", mv.Order)
	case mv.From == stSending && (mv.To == stFailed || mv.To == stPending):
		r.breach(m.Key, "%s → %s, although its cancel had been committed: it will be tried again (commit %d)", mv.From, mv.To, mv.Order)
	}
}

// checkCancelSeen finds an acknowledged cancel that the mail service put aside, or of which the
// email's row knows nothing. A row that is SENT or EXPIRED may: the cancel came too late.
func checkCancelSeen(e *Evidence, m *Mail, r *report) {
	if m.cancelAcknowledged() == nil {
		return
	}
	if m.Alerted(alertParked) {
		if unread, why := e.parkedUnread(m); unread {
			r.breach(m.Key, "%s", why)
		}
	}
	if len(m.Moves) == 0 {
		return
	}
	r.looked(1)
	last := m.Moves[len(m.Moves)-1]
	if (last.To == stDead || last.To == stUnknown) && !isTrue(last.New[e.Columns.Mails.CancelAsked]) {
		r.breach(m.Key, "its cancel was acknowledged, and the row stands at %s and knows nothing of it", last.To)
	}
}

// cancelAcknowledged returns the first cancel that was acknowledged, nil if none was.
func (m *Mail) cancelAcknowledged() *evidence.Op {
	for _, o := range m.Ops {
		if o.Name == "cancel" && o.Outcome == evidence.OpOK {
			return o
		}
	}
	return nil
}

// checkLateClaims finds an email that was claimed long after its cancel had been acknowledged. The
// cancel follows the confirmation on the topic, so it may come as late as that.
func checkLateClaims(e *Evidence, m *Mail, r *report) {
	cancel := m.cancelAcknowledged()
	if cancel == nil || len(m.Moves) == 0 {
		return
	}
	since := max(cancel.Return, m.Moves[0].At)
	for i := range m.Moves {
		at := m.Moves[i].At
		w := wait{m.Key, time.Duration(at - since), at}
		if m.Moves[i].claim && w.lasted > e.shared(cancelBound, w) && !e.brokenBetween(m, since, at, partDatabase, partBroker, partTopic) {
			r.missed(e, since, at, m.Key, "claimed %s after its cancel had been acknowledged (commit %d)", w.lasted.Round(time.Millisecond), m.Moves[i].Order)
		}
	}
}

// checkOvertaken finds an email that was sent although the mail service read its cancel first.
func checkOvertaken(m *Mail, r *report) {
	first := map[int32]*evidence.TopicRecord{} // of each partition
	for _, rec := range m.Topic {
		if f := first[rec.Partition]; f == nil || rec.Offset < f.Offset {
			first[rec.Partition] = rec
		}
	}
	if len(first) != 1 { // no order
		return
	}
	for _, rec := range first {
		if !cancelRecord(rec) {
			return
		}
	}
	r.looked(1)
	if len(m.Attempts) > 0 {
		r.breach(m.Key, "sent, although its cancel stands before its confirmation on the topic")
	}
}

// isTrue reads a boolean as Postgres prints it.
func isTrue(text string) bool { return text == "true" || text == "t" }
