package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

const (
	combinedScenario = "whole-flood"
	combinedLabel    = "combined test"
)

// CombinedTest returns the index of the run's combined test, or -1. A run with several of its variants has none,
// because no one of them stands for the run.
func CombinedTest(s summary.Run) int {
	isCombined := func(sc summary.Scenario) bool { return sc.Name == combinedScenario }
	i := slices.IndexFunc(s.Scenarios, isCombined)
	if i < 0 || slices.ContainsFunc(s.Scenarios[i+1:], isCombined) {
		return -1
	}
	return i
}

// variantLabel is the scenario's name in a report's table.
func variantLabel(s summary.Scenario) string {
	if s.Name == combinedScenario {
		return combinedLabel
	}
	return s.Name
}

// variantHeading is the label, together with the id that commands take.
func variantHeading(s summary.Scenario) string {
	if variantLabel(s) == s.Name {
		return s.Name
	}
	return variantLabel(s) + ", " + s.Name
}

// withoutVariant returns the run without the variant at index i.
func withoutVariant(s summary.Run, i int) summary.Run {
	s.Scenarios = slices.Delete(slices.Clone(s.Scenarios), i, i+1)
	return s
}

// combinedConclusion says what the combined test did and what its customers got, and then sums up the other variants.
// Their counts are not added to its own, because many of them allow duplicates or reject emails on purpose.
func combinedConclusion(s summary.Run, i int) []string {
	s = withOutcomes(s)
	sc := s.Scenarios[i]
	sentences := []string{"The combined test " + ended(sc.Verdict) + "."}
	if sc.Outcomes.Confirmed > 0 {
		sentences = []string{combinedLoad(sc), combinedOutcomes(sc)}
	}
	if sc.LimitsAllTickets() {
		sentences = append(sentences, combinedLatency(sc))
	}
	if others := withoutVariant(s, i); len(others.Scenarios) > 0 || others.Left > 0 {
		sentences = append(sentences, otherVariants(others))
	}
	return sentences
}

func combinedLoad(s summary.Scenario) string {
	return fmt.Sprintf("The combined test %s: %s and %s, with %s, %s and %s.", ended(s.Verdict),
		quantity(s.Marketing.Confirmed, "marketing email", "marketing emails"), quantity(s.Outcomes.Confirmed, "ticket", "tickets"),
		quantity(s.Kills, "kill", "kills"), quantity(s.Outcomes.LostReplies+s.Marketing.LostReplies, "lost reply", "lost replies"),
		quantity(s.Overtaken, "cancellation that arrived before its confirmation", "cancellations that arrived before their confirmation"))
}

// combinedOutcomes gives each confirmed email one outcome, so its counts add up.
func combinedOutcomes(s summary.Scenario) string {
	all := s.Outcomes.Plus(s.Marketing)
	if deliveredExactlyOnce(s) {
		return fmt.Sprintf("Of these %s, %s were not cancelled, and each arrived exactly once; %s were cancelled in time, "+
			"and %s arrived, claimed before their cancellation was stored.",
			messages(all.Confirmed, all), number(s.PostfixLog.ExactlyOnce), number(all.Cancelled), number(all.Delivered-s.PostfixLog.ExactlyOnce))
	}
	return "These " + messages(all.Confirmed, all) + " " + endedAs(all) + "."
}

// deliveredExactlyOnce reports a passed variant in which each email arrived once, unless its customer cancelled it.
func deliveredExactlyOnce(s summary.Scenario) bool {
	all := s.Outcomes.Plus(s.Marketing)
	log := s.PostfixLog
	if s.Verdict != verify.Pass || log == nil || log.Required == 0 {
		return false
	}
	return log.ExactlyOnce == log.Required && all.Delivered+all.Cancelled == all.Confirmed && all.Duplicates == 0
}

func combinedLatency(s summary.Scenario) string {
	text := fmt.Sprintf("The p95 of its %s timed tickets was %s", number(s.P95.Tickets), milliseconds(s.P95.P95))
	switch {
	case s.P95.Slowest < 0:
		return text + ", and the slowest never arrived."
	case s.P95.Slowest > 0:
		return text + ", and the slowest took " + milliseconds(s.P95.Slowest) + "."
	}
	return text + "."
}

// otherVariants is one sentence about the variants beside the combined test.
func otherVariants(s summary.Run) string {
	text := strings.TrimSuffix(verdicts(s, "other variant"), ".")
	if slices.ContainsFunc(s.Scenarios, func(sc summary.Scenario) bool { return sc.Verdict != verify.Pass }) {
		return text + "."
	}
	own, marketing := totals(s)
	all := own.Plus(marketing)
	var effects []string
	if all.Duplicates > 0 {
		cause := "their policy allows the %s"
		if _, hasReader := postfixLogTotal(s); !hasReader {
			cause = "without the log reader, their policy allows the %s"
		}
		effects = append(effects, fmt.Sprintf(cause, quantity(all.Duplicates, "duplicate", "duplicates")))
	}
	if all.Alerted > 0 {
		effects = append(effects, "injected faults such as rejections left "+messages(all.Alerted, all)+" undelivered, each with an alert")
	}
	if len(effects) == 0 {
		return text + "."
	}
	return text + ": " + strings.Join(effects, ", and ") + "."
}
