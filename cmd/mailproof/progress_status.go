//go:build linux

package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/runner"
	"mailproof/internal/plural"
	"mailproof/loadgen"
	"mailproof/scenarios/search"
)

// phaseWords says what a variant does in a phase.
func phaseWords(phase string) string {
	return cmp.Or(map[string]string{
		"start": "building or starting its services", "baseline": "sending without faults", "faults": "injecting faults",
		"reconcile": "booking until no email is SENDING or UNKNOWN",
		"heal":      "removing the faults", "quiesce": "waiting for the last emails", "evaluate": "evaluating the evidence",
	}[phase], phase)
}

// describe gives no total of bookings, because many workloads end with their faults.
func describe(s runner.Status, verbose bool) string {
	words := []string{phaseWords(s.Phase)}
	if s.Injections > 0 && s.Phase == "faults" {
		words[0] = fmt.Sprintf("%s %d/%d", s.Fault, s.Injected, s.Injections)
	}
	if n := len(s.Pending); n > 0 {
		words = append(words, fmt.Sprintf("%d pending", n))
	}
	if s.Confirmed > 0 {
		words = append(words, fmt.Sprintf("%d booked, %d arrived", s.Confirmed, s.Stored))
	}
	if verbose && len(s.Pending) > 0 {
		key := slices.Min(slices.Collect(maps.Keys(s.Pending)))
		words = append(words, key+": "+s.Pending[key])
	}
	return strings.Join(words, ", ")
}

// searchProgress is the state of a search, and until when it starts new schedules.
type searchProgress struct {
	search.Progress
	until time.Time // zero without a search
}

// String says how much is done, and is "" without a search.
func (s searchProgress) String() string {
	switch {
	case s.until.IsZero():
		return ""
	case s.GroupsLeft > 0:
		return fmt.Sprintf("%d of %d groups", s.Groups-s.GroupsLeft, s.Groups)
	}
	return fmt.Sprintf("%d schedules with %d emails and %d faults", s.Schedules, s.Emails, s.Faults)
}

// timeLeft is as vague as the estimate.
func timeLeft(d time.Duration) string {
	const step = 10 * time.Second
	return "about " + minutes(max(d.Round(step), step)) + " left"
}

// provisionalLine gives what a variant knows when its campaign is through.
func provisionalLine(p runner.Provisional) string {
	p95 := "not known yet"
	if p.P95 != loadgen.Never {
		p95 = p.P95.Round(time.Millisecond).String()
	}
	return fmt.Sprintf("provisional, before any check: %d of %d marketing emails and %d of %d tickets have arrived, with %s; the tickets' p95 is %s",
		p.Marketing.Arrived, p.Marketing.Expected, p.Tickets.Arrived, p.Tickets.Expected,
		plural.Count(p.Marketing.Duplicates+p.Tickets.Duplicates, "duplicate"), p95)
}

// minutes writes a duration as 3:07.
func minutes(d time.Duration) string {
	return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}
