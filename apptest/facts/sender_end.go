package facts

import (
	"slices"
	"strings"

	"mailproof/apptest/application"
)

// A fake can fall behind its clients. It then reads a request whose sender is already dead, and writes a reply that the
// kernel still takes. The ledger has such an attempt as answered, and dates it after the death.

// withUnreadReplies returns a record in which these attempts have PeerGone, and for the ID of each the event that
// had ended its sender.
func withUnreadReplies(r *Record) (*Record, map[int64]Event) {
	events := eventsOf(r.Events)
	if len(r.Connections) == 0 || !slices.ContainsFunc(events, Event.Ends) {
		return r, nil
	}
	corrected := *r
	corrected.Rows = slices.Clone(r.Rows)
	ends := map[int64]Event{}
	for i, a := range r.Rows {
		if end, ok := endBeforeReply(r, a, events); ok {
			corrected.Rows[i].PeerGone = true
			ends[a.ID] = end
		}
	}
	return &corrected, ends
}

// endBeforeReply returns the event that had ended the sender of an attempt when its reply was written.
func endBeforeReply(r *Record, a Attempt, events []Event) (Event, bool) {
	c, known := r.ConnectionOf(a)
	overConnection := known && !c.Command
	if !overConnection || a.To == 0 || r.WentOn(a) {
		return Event{}, false
	}
	opened := c.Lines[0].At
	for _, e := range slices.Backward(events) {
		switch {
		case !e.Ends():
		case c.Process == "": // the client had hung up when the fake took its connection
			// A kill is noted only when the whole process is gone.
			if a.HTTP() && Since(e.At, a.To) < RecordingTime && !followsSignal(e, events) {
				return e, true
			}
		case e.Process != c.Process, e.At > a.To, e.Kind == Terminated: // after SIGTERM, it may still read replies
		default:
			return e, belongsToLife(opened, e, events) && !sentSince(r.Rows, a, e.At)
		}
	}
	return Event{}, false
}

// followsSignal reports whether an event is the end of a process that had got SIGTERM.
func followsSignal(end Event, events []Event) bool {
	for _, e := range slices.Backward(events) {
		if e.Process == end.Process && e.At < end.At {
			return end.Kind != Killed && e.Kind == Terminated
		}
	}
	return false
}

// belongsToLife reports whether a connection that the fake took at an instant is one of the process that an event has ended.
func belongsToLife(opened int64, end Event, events []Event) bool {
	next, ok := Find(events, func(e Event) bool { return e.Process == end.Process && e.At > end.At })
	beforeRestart := ok && next.Kind == started && opened < next.At
	return opened <= end.At || beforeRestart
}

// sentSince reports whether the connection of an attempt has carried an earlier one since an instant. Then its sender
// was alive: only another child of its process was killed.
func sentSince(rows []Attempt, a Attempt, since int64) bool {
	return slices.ContainsFunc(rows, func(b Attempt) bool { return b.Session == a.Session && b.From > since && b.To <= a.From })
}

// ReadAfterEnd reports whether the fake saw an attempt only after its sender had gone.
func (h *History) ReadAfterEnd(a Attempt) bool {
	end, unread := h.endedBefore[a.ID]
	return unread && end.At < a.From
}

// Ends reports whether an event ends a process, or tells it to end.
func (e Event) Ends() bool {
	exited := strings.HasPrefix(string(e.Kind), "ended ") // by itself, or after SIGTERM
	return exited || slices.Contains([]EventKind{Killed, Terminated, KilledAfterTerm}, e.Kind)
}

func eventsOf(events []application.Event) []Event {
	return Map(events, func(e application.Event) Event { return Event{e.At, e.Process, EventKind(e.What)} })
}
