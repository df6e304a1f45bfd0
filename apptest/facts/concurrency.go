package facts

import (
	"cmp"
	"slices"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
)

// MovedOn reports whether the sender of an attempt began its next email before it was killed: then it had the time to
// note the reply. The emails of other threads do not show that.
func (h *History) MovedOn(a Attempt, killed int64) bool {
	later := map[Transaction]bool{}
	ownNext := false
	for _, other := range h.Attempts {
		if other.From >= a.To && other.From < killed {
			later[TransactionOf(other)] = true
			ownNext = ownNext || h.SameThread(a, other)
		}
	}
	if a.HTTP() { // two threads look like one that uses two connections in turn
		return ownNext && len(later) > h.Parallel
	}
	return ownNext && len(later) >= h.Parallel
}

// LeftUnnoted reports whether the sender of an attempt had had the time to note its reply, and was killed while it
// waited for the reply to another email. Unlike [History.MovedOn], that also holds for a batch that threads share.
func (h *History) LeftUnnoted(a Attempt, killed int64) bool {
	return Since(killed, a.To) >= RecordingTime && slices.ContainsFunc(h.Attempts, func(other Attempt) bool {
		own := h.programs[other.Session] == h.programs[a.Session]
		unanswered := other.From < killed && Since(other.To, a.To) >= RecordingTime && !h.GotReply(other)
		return own && unanswered && other.Recipient != a.Recipient
	})
}

// SameThread reports whether two attempts were made in turn: in one SMTP session, or by one process that was never
// seen to send two emails at once. Threads share HTTP connections, so these prove nothing.
func (h *History) SameThread(a, b Attempt) bool {
	if !a.HTTP() && a.Session == b.Session {
		return true
	}
	return h.programs[a.Session] == h.programs[b.Session] && !h.threaded()
}

// program is the process, or its child, that has opened a connection. It is the zero value if that is not known.
type program struct {
	process string
	child   int
}

func programsBySession(connections []Connection) map[int64]program {
	programs := map[int64]program{}
	for _, c := range connections {
		programs[c.Session] = program{c.Process, c.Child}
	}
	return programs
}

// hasThreads reports whether a program made an attempt while it waited for the reply to another, or while it kept other
// connections to the same server. The fakes take new connections one by one, so attempts alone often do not show it.
func (r *Record) hasThreads() bool {
	programs := programsBySession(r.Connections)
	waiting := map[program]Attempt{} // the attempt that is answered last
	for _, a := range slices.SortedStableFunc(slices.Values(r.Rows), ByTime) {
		a.To = cmp.Or(a.To, r.Closed)
		own := programs[a.Session]
		last := waiting[own]
		if unansweredUntil(last) > a.From && last.Session != a.Session {
			return true
		}
		if unansweredUntil(a) > unansweredUntil(last) {
			waiting[own] = a
		}
		others := 0
		for _, c := range r.Connections {
			sameServer := c.Session/application.APISessions == a.Session/application.APISessions
			sibling := c.Session != a.Session && programs[c.Session] == own
			if sibling && sameServer && keptDuring(r, c, a) {
				others++
			}
		}
		// The fetch of Node.js uses two connections in turn for one request after the other.
		if others > 1 || (others == 1 && !a.HTTP()) {
			return true
		}
	}
	return false
}

// unansweredUntil is not always the end of an attempt: a client may begin its next one before the fake has noted that.
func unansweredUntil(a Attempt) int64 {
	if a.Fault == "" && a.StoredAt > 0 {
		return a.StoredAt
	}
	return a.To
}

// keptDuring reports whether a client kept a connection from before an attempt until after it.
func keptDuring(r *Record, c Connection, a Attempt) bool {
	if len(c.Lines) == 0 || c.Lines[0].At > a.From {
		return false
	}
	quit := slices.Contains(r.Quit, c.Session) // the fake may note the end of the connection much later
	for _, line := range slices.Backward(c.Lines) {
		if line.Kind == ledger.LineClient && quit {
			return line.At > a.To
		}
	}
	last := c.Lines[len(c.Lines)-1]
	return last.Kind != ledger.LineClosed || last.At > a.To
}

// isThreaded is [Record.hasThreads] for this run and those without a fault. An attempt that the fake saw only after its
// sender's death counts too: the fake was behind, so the order of the attempts shows nothing.
func isThreaded(r *Run) bool {
	return slices.ContainsFunc(r.Attempts, r.ReadAfterEnd) || r.hasThreads() || slices.ContainsFunc(r.FaultFreeRuns, (*Record).hasThreads)
}
