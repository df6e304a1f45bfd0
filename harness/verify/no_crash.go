package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

var noCrash = rule{
	name:      "no-crash",
	statement: "No process of the system ends by itself, and none reports a panic: only the harness ends them.",
	check: func(e *Evidence, r *report) {
		terminated := map[int]int{}
		for i := range e.Processes {
			p := &e.Processes[i]
			if p.At > e.Final.At {
				break // the run is over and the system is being stopped
			}
			r.looked(1)
			if p.Event == "terminated" {
				terminated[p.PID]++
			}
			// Only a second SIGTERM allows an exit with an error.
			asked := terminated[p.PID] > 1 || terminated[p.PID] == 1 && p.Detail == "exit status 0"
			if p.Event == "exited" && !asked && !e.atCrashPoint(p) {
				r.breach("", "%s (pid %d) ended by itself at %s: %s", p.Name, p.PID, e.ms(p.At), p.Detail)
			}
		}
		for _, log := range e.Final.Logs {
			r.looked(log.Lines)
			for _, line := range log.Panics {
				r.breach("", "%s logged a panic: %s", log.Process, strings.TrimSpace(line))
			}
		}
	},
}

// atCrashPoint reports a process that killed itself because a fault had ordered it
// to do so.
func (e *Evidence) atCrashPoint(p *evidence.Process) bool {
	return p.Detail == "signal: killed" && e.excusing(evidence.OwnExit, func(f *evidence.Fault) bool {
		return f.ActsOn(p.Name) && f.Start <= p.At && p.At <= f.End+sameInstant
	}) != nil
}
