// Package kills words whether processes were killed in a run. Every printed latency says so, because
// the emails of a killed process wait for a restart or a lease.
package kills

import (
	"slices"

	"mailproof/harness/evidence"
)

// Count is how often the harness killed a process of the system before the run was over.
func Count(h *evidence.History) (n int) {
	for _, p := range h.Processes {
		if p.Event == "killed" && (h.Final == nil || p.At <= h.Final.At) {
			n++
		}
	}
	return n
}

// Any also covers servers, and processes that kill themselves at a crash point.
func Any(h *evidence.History) bool {
	return Count(h) > 0 || slices.ContainsFunc(h.Faults, func(f evidence.Fault) bool {
		return f.Effect == evidence.Killed && f.Outcome == evidence.Installed && f.Count > 0
	})
}

// Phrase completes a sentence about a latency.
func Phrase(killed bool) string {
	if killed {
		return "with processes being killed"
	}
	return "with no process killed"
}
