package verify

import (
	"maps"
	"slices"

	"mailproof/harness/evidence"
)

// Each step of a scenario is recorded as a fault. One that did not finish makes the run invalid: see [assurance].
// Such a step explains what it may have done ([cutShort]), what it has not done ([awaitingReplay]), and what it has
// not repaired, which this file finds. Everything else still fails.

// forgottenSend is the excuse of a fault that destroys data, and then recovers from that as an operator would.
const forgottenSend evidence.Excuse = "forgotten-send"

// isLeftBroken reports that a step of the scenario ended before it had restarted a process or recovered lost data.
// stillDown are the processes that the harness has left stopped.
func isLeftBroken(faults faultLog, stillDown []string) bool {
	return faults.installed(func(f *evidence.Fault) bool {
		return cutShort(f) && (f.MayExcuse(forgottenSend) || slices.ContainsFunc(stillDown, f.ActsOn))
	}) != nil
}

// leftDown returns the processes that the harness had stopped by a time, and not started again.
func leftDown(events []evidence.Process, by int64) []string {
	down := map[string]bool{}
	for _, p := range events {
		if p.At > by {
			continue
		}
		switch p.Event {
		case "killed", "terminated", "paused":
			down[p.Name] = true
		case "started", "resumed":
			delete(down, p.Name)
		}
	}
	return slices.Collect(maps.Keys(down))
}
