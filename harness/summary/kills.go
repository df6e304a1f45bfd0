package summary

import (
	"slices"

	"mailproof/harness/evidence"
)

// countKills is how often the harness killed a process of the system before the run was over.
func countKills(h *evidence.History) (n int) {
	for _, p := range h.Processes {
		if p.Event == "killed" && (h.Final == nil || p.At <= h.Final.At) {
			n++
		}
	}
	return n
}

// AnyKill reports whether a process was killed. That includes servers, and processes that kill themselves at a crash point.
func AnyKill(h *evidence.History) bool {
	return countKills(h) > 0 || slices.ContainsFunc(h.Faults, func(f evidence.Fault) bool {
		return f.Effect == evidence.Killed && f.Outcome == evidence.Installed && f.Count > 0
	})
}

// WithKills completes a sentence about a latency. Every printed latency has it, because
// the emails of a killed process wait for a restart or a lease.
func WithKills(killed bool) string {
	if killed {
		return "with processes being killed"
	}
	return "with no process killed"
}

// Killed reports whether [AnyKill] holds for the variant.
func (s Scenario) Killed() bool { return s.Kills > 0 || s.anyKill }
