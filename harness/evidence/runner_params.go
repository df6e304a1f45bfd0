package evidence

import (
	"strings"
	"time"
)

const (
	// ParamWaiting holds how many marketing emails must wait while tickets are measured.
	ParamWaiting = "marketing-waiting"
	// ParamP95Limit holds the limit for the p95 of all tickets.
	ParamP95Limit = "p95-limit"
	// PhaseReconcile is the phase in which the log reader settles the UNKNOWN emails.
	PhaseReconcile = "reconcile"
	// ParamAimedFaults names, in a history, each fault of the schedule that is aimed at a ticket.
	ParamAimedFaults = "aimed-faults"
)

// Seconds converts nanoseconds, and rounds to a millisecond.
func Seconds(ns int64) float64 { return time.Duration(ns).Round(time.Millisecond).Seconds() }

// CPUPercent returns what the processes whose names begin with prefix used together, in percent of a core.
func CPUPercent(usage map[string]Usage, prefix string) float64 {
	var cpu, wall float64
	for name, u := range usage {
		if strings.HasPrefix(name, prefix) {
			cpu += u.CPUSeconds
			wall = max(wall, u.WallSeconds)
		}
	}
	if wall == 0 {
		return 0
	}
	return 100 * cpu / wall
}
