package reports

import (
	"slices"

	"mailproof/harness/verify"
	"mailproof/internal/plainwords"
)

// readable returns the run as the page and the Markdown show it: the worst variants first, and with
// plain words in place of ids. It does not change s.
func readable(s Summary) Summary {
	s = withOutcomes(s)
	slices.SortStableFunc(s.Scenarios, func(a, b Scenario) int { return worseFirst(a.Verdict, b.Verdict) })
	for i, sc := range s.Scenarios {
		s.Scenarios[i] = inPlainWords(sc)
	}
	return s
}

// worseFirst compares two verdicts for sorting.
func worseFirst(a, b verify.Verdict) int {
	switch a {
	case b:
		return 0
	case verify.Worse(a, b):
		return -1
	}
	return 1
}

func inPlainWords(sc Scenario) Scenario {
	sc.Faults = mapped(sc.Faults, func(f FaultResult) FaultResult {
		f.Witness = plainwords.Effect(f.Witness)
		f.Reason = plainwords.Effect(f.Reason)
		return f
	})
	sc.Invariants = mapped(sc.Invariants, func(c Checked) Checked {
		c.Name = plainwords.Check(c.Name)
		return c
	})
	sc.Findings = mapped(sc.Findings, plainFinding)
	slices.SortStableFunc(sc.Findings, causesFirst)
	if sc.First != nil {
		sc.First = new(inPlainWords(*sc.First))
	}
	return sc
}

func plainFinding(f verify.Finding) verify.Finding {
	f.Invariant = plainwords.Check(f.Invariant)
	f.Timeline = mapped(f.Timeline, plainwords.Event)
	return f
}

func mapped[T any](all []T, change func(T) T) []T {
	changed := make([]T, len(all))
	for i, v := range all {
		changed[i] = change(v)
	}
	return changed
}
