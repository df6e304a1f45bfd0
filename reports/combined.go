package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/verify"
)

const (
	combinedScenario = "whole-flood"
	combinedLabel    = "combined test"
)

// CombinedTest returns the index of the run's combined test, or -1. A run with several of its variants has none,
// because no one of them stands for the run.
func (s Summary) CombinedTest() int {
	isCombined := func(sc Scenario) bool { return sc.Name == combinedScenario }
	i := slices.IndexFunc(s.Scenarios, isCombined)
	if i < 0 || slices.ContainsFunc(s.Scenarios[i+1:], isCombined) {
		return -1
	}
	return i
}

// label is the scenario's name in a report's table.
func (s Scenario) label() string {
	if s.Name == combinedScenario {
		return combinedLabel
	}
	return s.Name
}

// heading is the label, together with the id that commands take.
func (s Scenario) heading() string {
	if s.label() == s.Name {
		return s.Name
	}
	return s.label() + ", " + s.Name
}

// without returns the run without the variant at index i.
func (s Summary) without(i int) Summary {
	s.Scenarios = slices.Delete(slices.Clone(s.Scenarios), i, i+1)
	return s
}

// combinedConclusion says what the combined test did and what its customers got, and then sums up the other variants.
// Their counts are not added to its own, because many of them allow duplicates or reject emails on purpose.
func (s Summary) combinedConclusion(i int) []string {
	s = withOutcomes(s)
	sc := s.Scenarios[i]
	sentences := []string{"The combined test " + ended(sc.Verdict) + "."}
	if sc.Outcomes.Confirmed > 0 {
		sentences = []string{sc.combinedLoad(), sc.combinedOutcomes()}
	}
	if sc.limitsAllTickets() {
		sentences = append(sentences, sc.combinedLatency())
	}
	if others := s.without(i); len(others.Scenarios) > 0 || others.Left > 0 {
		sentences = append(sentences, others.otherVariants())
	}
	return sentences
}

func (s Scenario) combinedLoad() string {
	return fmt.Sprintf("The combined test %s: %s and %s, with %s, %s and %s.", ended(s.Verdict),
		quantity(s.Marketing.Confirmed, "marketing email", "marketing emails"), quantity(s.Outcomes.Confirmed, "ticket", "tickets"),
		quantity(s.Kills, "kill", "kills"), quantity(s.Outcomes.LostReplies+s.Marketing.LostReplies, "lost reply", "lost replies"),
		quantity(s.Overtaken, "cancellation that arrived before its confirmation", "cancellations that arrived before their confirmation"))
}

// combinedOutcomes gives each confirmed email one outcome, so its counts add up.
func (s Scenario) combinedOutcomes() string {
	all := s.Outcomes.Plus(s.Marketing)
	if s.deliveredExactlyOnce() {
		return fmt.Sprintf("Of these %s, %s were not cancelled, and each arrived exactly once; %s were cancelled in time, "+
			"and %s arrived, claimed before their cancellation was stored.",
			messages(all.Confirmed, all), number(s.PostfixLog.ExactlyOnce), number(all.Cancelled), number(all.Delivered-s.PostfixLog.ExactlyOnce))
	}
	return "These " + messages(all.Confirmed, all) + " " + endedAs(all) + "."
}

// deliveredExactlyOnce reports a passed variant in which each email arrived once, unless its customer cancelled it.
func (s Scenario) deliveredExactlyOnce() bool {
	all := s.Outcomes.Plus(s.Marketing)
	log := s.PostfixLog
	if s.Verdict != verify.Pass || log == nil || log.Required == 0 {
		return false
	}
	return log.ExactlyOnce == log.Required && all.Delivered+all.Cancelled == all.Confirmed && all.Duplicates == 0
}

func (s Scenario) combinedLatency() string {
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
func (s Summary) otherVariants() string {
	text := strings.TrimSuffix(s.verdicts("other variant"), ".")
	if slices.ContainsFunc(s.Scenarios, func(sc Scenario) bool { return sc.Verdict != verify.Pass }) {
		return text + "."
	}
	own, marketing := s.totals()
	all := own.Plus(marketing)
	var effects []string
	if all.Duplicates > 0 {
		cause := "their policy allows the %s"
		if _, hasReader := s.postfixLog(); !hasReader {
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
