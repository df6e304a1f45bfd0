package verify

import "mailproof/harness/evidence"

// Each step of a scenario is recorded as a fault. One that did not finish makes the run invalid: see [assurance].
// This file says what such a step explains: what it may have done, what it has not done, and what it has not
// repaired. Everything else still fails.

// forgottenSend is the excuse of a fault that destroys data, and then recovers from that as an operator would.
const forgottenSend evidence.Excuse = "forgotten-send"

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
