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
	"mailproof/scenarios"
)

// startExpected is how long the brokers take to start on two cores.
const startExpected = 40 * time.Second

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

// expected estimates how long the scenarios take on an idle machine.
func expected(chosen []runner.Scenario) time.Duration {
	var shared, longest, alone, waits, start time.Duration
	for _, s := range chosen {
		switch all := s.Expect * time.Duration(len(s.Variants)); {
		case s.Alone || s.Exclusive:
			alone += all
		case s.Waits:
			waits = max(waits, s.Expect)
		default:
			shared, longest = shared+all, max(longest, s.Expect)
		}
	}
	if !scenarios.NeedPostgresOnly(chosen) {
		start = startExpected
	}
	atOnce := min(variantsAtOnce, max(1, 1.3*runner.MachineCores()))
	return start + max(max(time.Duration(float64(shared)/atOnce), longest)+alone, waits)
}

// minutes writes a duration as 3:07.
func minutes(d time.Duration) string {
	return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}
