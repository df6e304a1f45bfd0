package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Each step of a scenario is recorded as a fault. One that did not finish makes the run invalid: see [assurance].
// This file says what such a step explains: what it may have done, what it has not done, and what it has not
// repaired. Everything else still fails.

// forgottenSend is the excuse of a fault that destroys data, and then recovers from that as an operator would.
const forgottenSend evidence.Excuse = "forgotten-send"

// cutShort reports a step that began and did not finish. It may have taken effect, and its record may lack the
// emails and sessions that it affected.
func cutShort(f *evidence.Fault) bool {
	began := f.End > f.Start
	return began && (f.Unfinished || f.Outcome == evidence.Indeterminate)
}

// mayHaveActed reports a fault that can be the cause of something.
func mayHaveActed(f *evidence.Fault) bool {
	if f.Outcome == evidence.Installed && !f.Unfinished {
		return true
	}
	return cutShort(f)
}

// cutShortDuring returns a step that was at work in [from, to], and did not finish.
func (e *Evidence) cutShortDuring(from, to int64) *evidence.Fault {
	return e.installed(func(f *evidence.Fault) bool { return cutShort(f) && overlaps(from, to)(f) })
}

// refusals are the times at which a fault may have refused every connection.
func refusals(f *evidence.Fault) []evidence.Span {
	if cutShort(f) && len(f.Refused) == 0 {
		return []evidence.Span{{From: f.Start, To: f.End}}
	}
	return f.Refused
}

// awaitingReplay counts the owed tickets that a missing step may have left undelivered: the mail server rejected
// them until they were DEAD, and no replay of them was acknowledged. nothing-lost evaluates whether an operator sees them.
func (e *Evidence) awaitingReplay() (n int) {
	isMissing := func(f evidence.Fault) bool { return f.Outcome != evidence.Skipped && f.Witness == "" }
	if !slices.ContainsFunc(e.Faults, isMissing) {
		return 0
	}
	isReplay := func(o *evidence.Op) bool { return o.Name == "replay" && o.Outcome == evidence.OpOK }
	e.mails(func(m *Mail) {
		isOwed := m.Campaign == "" && m.Confirmed() && !m.MayBeCancelled() && !m.Delivered() && !e.waiting(m)
		wasRejected := m.State() == dead && slices.ContainsFunc(m.Attempts, refused)
		if isOwed && wasRejected && !slices.ContainsFunc(m.Ops, isReplay) {
			n++
		}
	})
	return n
}

// LeftBroken reports that a step of the scenario ended before it had restarted a process or recovered lost data.
// Work that still waits at the end then proves nothing about the system.
func (e *Evidence) LeftBroken() bool {
	return e.installed(func(f *evidence.Fault) bool {
		return cutShort(f) && (f.MayExcuse(forgottenSend) || e.leftProcessDown(f))
	}) != nil
}

// leftProcessDown reports that the harness stopped a process of the fault, and did not start it again.
func (e *Evidence) leftProcessDown(f *evidence.Fault) bool {
	if e.Final == nil {
		return false
	}
	bound := e.bound()
	down := map[string]bool{}
	for _, p := range e.Processes {
		if p.At > bound || !f.ActsOn(p.Name) {
			continue
		}
		switch p.Event {
		case "killed", "terminated", "paused":
			down[p.Name] = true
		case "started", "resumed":
			delete(down, p.Name)
		}
	}
	return len(down) > 0
}
