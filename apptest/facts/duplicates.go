package facts

import (
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// RecordingTime is how long after a reply a sender may take to note it. If it is killed within that time,
// the duplicate that follows is unavoidable.
const RecordingTime = 2 * time.Second

// Unavoidable reports whether the sender could not know that the first attempt had stored the
// email. Either the reply was lost, or the sender was killed before it could record it. A pause
// that lasted until the second attempt counts too, and so does a reply that was held for too long. Of the
// duplicates that a broken step or service explains, [QueuedTwice] takes some back.
func (h *History) Unavoidable(first, second Attempt) bool {
	switch {
	case h.FollowsHeldReply(first):
		return true
	case first.Transport == "resend":
		return false // with the same Idempotency-Key, there is no second copy
	case outcomeHidden(first):
		return true
	case len(h.Cases) == 0:
		return h.Interrupted(first, second)
	case h.chained:
		return h.excusedByOneOf(first, second)
	}
	return h.excusedByCase(first, second)
}

// outcomeHidden reports whether the reply to an attempt was lost, or said the opposite of what happened.
func outcomeHidden(a Attempt) bool {
	replyLost := a.To != 0 && !a.ReplyWritten && !a.PeerGone
	return replyLost || Misled(a)
}

// Interrupted reports whether a kill or a pause kept the sender from recording the first attempt.
func (h *History) Interrupted(first, second Attempt) bool {
	if h.endedBefore[first.ID].Kind == Killed {
		return true
	}
	return slices.ContainsFunc(h.ProcessEvents, func(e Event) bool {
		switch {
		case e.At < first.From:
		case e.Kind == Killed:
			// The event is noted when the process is gone. Its other workers may be quicker than that.
			beforeRetry := e.At <= second.From || first.PeerGone && Since(e.At, second.From) <= RecordingTime
			beforeReply := first.To == 0 || e.At < first.To
			recording := Since(e.At, first.To) < RecordingTime && (first.PeerGone || !h.MovedOn(first, e.At))
			return beforeRetry && (beforeReply || recording)
		case e.Kind == Paused:
			resume, resumed := Find(h.ProcessEvents, func(o Event) bool { return o.Kind == application.Resumed && o.Process == e.Process && o.At >= e.At })
			return e.At <= second.From && (!resumed || second.From < resume.At)
		}
		return false
	})
}

// AllOutcomesKnown reports whether every sender could know the outcome of each email.
func (h *History) AllOutcomesKnown() bool {
	if h.held != nil {
		return false
	}
	return !slices.ContainsFunc(h.Attempts, func(a Attempt) bool { return a.Stored && !h.GotReply(a) }) &&
		!h.Ever(Killed, Paused) && len(h.Cases) == 0
}

// excusedByCase reports whether a duplicate is one that a case excuses for an email in progress: see [maxExcused].
func (h *History) excusedByCase(first, second Attempt) bool {
	copies := append(Filter(h.AttemptsTo[RecipientOf(first)], func(a Attempt) bool {
		return a.Stored && a.From < first.From && Shape(a.Subject) == Shape(first.Subject)
	}), first)
	return slices.ContainsFunc(h.Cases, func(c Case) bool {
		at := len(copies) - 1 // the copy that the case has met
		for at > 0 && copies[at].From >= c.From {
			at--
		}
		a := copies[at]
		begun := c.Backlog || c.Sends && a.From <= reconnected(c)
		recording := a.To == 0 || Since(c.From, a.To) < RecordingTime
		affected := begun && recording || c.Met(RecipientOf(first))
		allowed := second.From >= c.From && len(copies)-at <= maxExcused(c)
		return affected && allowed && !h.byRetry(c, first, second)
	})
}

// reconnected is when a case has ended. For 5 s after a service is back, a client may still find its connection closed.
// After a long fault, it may first wait out its backoff.
func reconnected(c Case) int64 {
	if record.BrokeService(c.Case) {
		return c.To + (5*time.Second + c.backoff).Nanoseconds()
	}
	return c.To
}

// maxExcused is how many duplicates of an email a case excuses. Each queue of a broker may deliver it again.
func maxExcused(c Case) int { return max(1, c.Queues) }

// excusedByOneOf reports whether each duplicate up to this one has an excuse of its own. Faults that overlap
// may cause their duplicates in any order, and long after they have ended.
func (h *History) excusedByOneOf(first, second Attempt) bool {
	copies := slices.DeleteFunc(slices.Clone(h.AttemptsTo[RecipientOf(first)]), func(a Attempt) bool {
		return !a.Stored || a.From > first.From || a.Subject != first.Subject
	})
	copies = append(copies, second)
	var left []Case
	for _, c := range h.Cases {
		left = append(left, slices.Repeat([]Case{c}, min(maxExcused(c), len(copies)))...)
	}
	excused := false
	for i := 1; i < len(copies); i++ {
		if excused = outcomeHidden(copies[i-1]) || h.Interrupted(copies[i-1], copies[i]); excused {
			continue
		}
		at := slices.IndexFunc(left, func(c Case) bool { return c.From <= copies[i].From && h.inProgress(c, copies[:i]) })
		if excused = at >= 0; excused {
			left = slices.Delete(left, at, at+1)
		}
	}
	return excused
}

// inProgress reports whether a case met an email. The time in which its sender may note the reply does not
// pass while something else is broken.
func (h *History) inProgress(c Case, copies []Attempt) bool {
	return c.Met(RecipientOf(copies[0])) || slices.ContainsFunc(copies, func(a Attempt) bool {
		begun := c.Backlog || a.From <= reconnected(c)
		return begun && (a.To == 0 || Healthy(h.events, a.To, c.From) < RecordingTime)
	})
}

// byRetry reports whether a duplicate followed the retry of its order, and a broken step is no excuse for it: the
// step was not the sender's, came before the first copy, or belonged to a later email.
func (h *History) byRetry(c Case, first, second Attempt) bool {
	p, retried := LastRepeat(h.repeatedOrders, RecipientOf(first), second.From)
	ofLater := !c.Met(p.Email) && h.MovedOn(first, c.From) && Since(second.From, p.To) < RecordingTime
	noExcuse := !c.Sends || first.From > c.To || ofLater
	return retried && !record.BrokeService(c.Case) && noExcuse
}
