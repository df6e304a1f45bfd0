package verify

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// NoCrash is the name of the check whose findings are crashes, recovered panics included.
const NoCrash = "no-crash"

var noCrash = Check{
	Name:      NoCrash,
	Statement: "No process of the system ends by itself, and none reports a panic: only the harness ends them.",
	Run: func(e *Evidence, r *Report) {
		// A panic comes before the end of its process, because it names the cause.
		for _, log := range e.Final.Logs {
			r.Looked(log.Lines)
			findPanics(log, r)
		}
		terminated := map[int]int{}
		for i := range e.processes.events {
			p := &e.processes.events[i]
			if p.At > e.Final.At {
				break // the run is over and the system is being stopped
			}
			r.Looked(1)
			if p.Event == "terminated" {
				terminated[p.PID]++
			}
			// Only a second SIGTERM allows an exit with an error.
			asked := terminated[p.PID] > 1 || terminated[p.PID] == 1 && p.Detail == "exit status 0"
			if p.Event == "exited" && !asked && !atCrashPoint(e.faults, p) {
				r.Slowed(slowExit(e.config, p, terminated[p.PID] > 0), "", "%s (pid %d) ended by itself at %s: %s", p.Name, p.PID, e.clock.ms(p.At), p.Detail)
			}
		}
	},
}

// slowExit returns the span in which slowness can explain the end of a process: its time to stop was over, or the
// harness recorded its own signal late. It is zero for a crash.
func slowExit(config *systemConfig, p *evidence.Process, terminated bool) evidence.Span {
	endedLate := terminated && p.Detail == "exit status 1"
	if !endedLate && p.Detail != "exit status 0" && p.Detail != "signal: killed" {
		return evidence.Span{}
	}
	return between(p.At-config.sendLimit(), p.At)
}

// findPanics reports each different panic of a log once.
func findPanics(log evidence.Log, r *Report) {
	var all []string
	for _, entry := range log.Panics {
		if text := describePanic(entry); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	often := ""
	if log.PanicEntries > 1 {
		often = fmt.Sprintf("; %d entries of its log mention a panic", log.PanicEntries)
	}
	for _, text := range all {
		r.Breach("", "%s logged a panic: %s%s", log.Process, text, often)
	}
}

// ownFrame matches a frame of a stack that is in the system's code, and not in Go's or a library's.
var ownFrame = regexp.MustCompile(`\n\t(?:\S*/)?(system/\S+\.go:\d+)`)

// describePanic returns the message of a log's entry and, if it has a stack, the line that panicked.
func describePanic(entry string) string {
	message, stack, _ := strings.Cut(strings.TrimSpace(panicField(entry)), "\n")
	// An error that wraps the panic puts words before it, which differ from entry to entry.
	if _, value, found := strings.Cut(message, "panic: "); found {
		message = value
	}
	if i := strings.LastIndex(stack, "\npanic("); i >= 0 {
		stack = stack[i:] // the frames above it have recovered the panic
	}
	if frame := ownFrame.FindStringSubmatch(stack); frame != nil {
		return message + ", at " + frame[1]
	}
	return message
}

// panicField returns the field of a JSON entry that holds the panic, or else the whole entry.
func panicField(entry string) string {
	var fields map[string]any
	if json.Unmarshal([]byte(entry), &fields) != nil {
		return entry
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if text, _ := fields[name].(string); strings.Contains(text, "panic: ") {
			return text
		}
	}
	return entry
}

// atCrashPoint reports a process that killed itself because a fault had ordered it
// to do so.
func atCrashPoint(faults faultLog, p *evidence.Process) bool {
	return p.Detail == "signal: killed" && faults.excusing(evidence.OwnExit, func(f *evidence.Fault) bool {
		return f.ActsOn(p.Name) && f.Start <= p.At && p.At <= f.End+sameInstant
	}) != nil
}
