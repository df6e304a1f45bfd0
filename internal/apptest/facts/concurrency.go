package facts

import (
	"slices"

	"mailproof/fakes/ledger"
	"mailproof/harness/targets/application"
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
	return ownNext && len(later) >= h.Parallel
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

func (r *Record) programsBySession() map[int64]program {
	programs := map[int64]program{}
	for _, c := range r.Connections {
		programs[c.Session] = program{c.Process, c.Child}
	}
	return programs
}

// hasThreads reports whether a program made an attempt while it had another one in progress, or while it kept another
// connection to the same server. The fakes take new connections one by one, so attempts alone often do not show it.
func (r *Record) hasThreads() bool {
	programs := r.programsBySession()
	busyUntil := map[program]Attempt{} // the attempt that ends last
	for _, a := range slices.SortedStableFunc(slices.Values(r.Rows), ByTime) {
		if a.To == 0 {
			a.To = r.Closed
		}
		own := programs[a.Session]
		last := busyUntil[own]
		if last.To > a.From && last.Session != a.Session {
			return true
		}
		if a.To > last.To {
			busyUntil[own] = a
		}
		for _, c := range r.Connections {
			sameServer := c.Session/application.APISessions == a.Session/application.APISessions
			if c.Session != a.Session && sameServer && programs[c.Session] == own && r.keptDuring(c, a) {
				return true
			}
		}
	}
	return false
}

// keptDuring reports whether a client kept a connection from before an attempt until after it.
func (r *Record) keptDuring(c Connection, a Attempt) bool {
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
func (r *Run) isThreaded() bool {
	return slices.ContainsFunc(r.Attempts, r.ReadAfterEnd) || r.hasThreads() || slices.ContainsFunc(r.FaultFreeRuns, (*Record).hasThreads)
}
