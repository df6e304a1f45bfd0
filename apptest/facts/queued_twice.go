package facts

import (
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
)

// noticeTime is for how long a consumer may go on with its messages before it finds its connection closed.
const noticeTime = 5 * time.Second

// QueuedTwice reports whether a duplicate that a broken step or service explains is avoidable all the same: nothing
// has touched the send of the copy before it, so an earlier step must have been repeated.
func QueuedTwice(r *Run, earlier []Attempt, second Attempt) bool {
	first := earlier[len(earlier)-1]
	if !r.LimitsQueuedTwice || len(r.Cases) == 0 || !r.Unavoidable(first, second) {
		return false
	}
	if r.FollowsHeldReply(first) || outcomeHidden(first) || senderInterrupted(r, first, second) {
		return false
	}
	return !slices.ContainsFunc(r.Cases, func(c Case) bool {
		// A case can lose the record of one copy. The faults of a schedule overlap, and cause theirs in any order.
		spent := !r.chained && len(earlier) > 1 && first.From >= c.From
		lostRecord := wasUnrecorded(r.Record, r.History, first, c) && mayLoseRecord(r.History, c, first)
		return !spent && c.From <= second.From && lostRecord
	})
}

// senderInterrupted reports whether the sender of an attempt was gone or paused before it could record the send, in a
// way that no case shows by itself.
func senderInterrupted(r *Run, first, second Attempt) bool {
	if first.PeerGone {
		return true
	}
	if r.chained && r.Interrupted(first, second) {
		return r.Senders.ReplyOrSenderLost(first, second) || r.Happened(first.From, second.From, Paused)
	}
	end, ended := r.Senders.EndOf(first)
	crashedBefore := ended && end.Crashed() && end.At <= second.From
	return crashedBefore && wasUnrecorded(r.Record, r.History, first, Case{Case: faults.Case{From: end.At}})
}

// wasUnrecorded reports whether the send of an attempt may not have been recorded when a case began.
func wasUnrecorded(rec *Record, h *History, a Attempt, c Case) bool {
	if h.chained {
		return h.inProgress(c, []Attempt{a})
	}
	if c.Met(RecipientOf(a)) {
		return true
	}
	own, _ := rec.CaseOf(RecipientOf(a))
	seenRecorded := a.From < own.Recorded && own.Recorded < c.From
	return !seenRecorded && (a.To == 0 || Since(c.From, a.To) < RecordingTime)
}

// mayLoseRecord reports whether a case can have lost the record of a send, or have kept its sender waiting.
func mayLoseRecord(h *History, c Case, a Attempt) bool {
	held := c.Slow() || (h.chained && Since(c.To, c.From) >= RecordingTime)
	switch {
	case !c.AtStep():
		return a.From <= reconnected(c) || (held && c.Sends)
	case !c.Sends:
		return c.recordsForSender() && a.From <= c.To
	case held, a.From <= c.To:
		return true
	case c.Kills():
		return false
	}
	// The connection that was closed may be the one on which the sender acknowledges, or commits its batch.
	acknowledges := !c.Rejected && slices.Contains([]string{application.RabbitMQ, application.Kafka}, c.Row().Service)
	return (acknowledges || c.Backlog) && Since(a.From, c.To) <= noticeTime
}

// recordsForSender reports whether the broken step of a process that does not send may be the record of a send. The last
// step of a relay may follow the email too, so the process must have no earlier step, or the sender no later one.
func (p Case) recordsForSender() bool {
	send := slices.IndexFunc(p.steps, func(s faults.Step) bool { return s.Service == faults.TheMailServer })
	if send < 0 {
		return true
	}
	if p.at < send {
		return false
	}
	relays := slices.ContainsFunc(p.steps[:send], func(s faults.Step) bool { return s.Process == p.Process() })
	senderRecords := slices.ContainsFunc(p.steps[send:], func(s faults.Step) bool {
		return s.Process == p.steps[send].Process && s.Service != faults.TheMailServer
	})
	return !relays || !senderRecords
}
