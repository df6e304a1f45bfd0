package reports

import (
	"slices"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// readable returns the run as the page and the Markdown show it: the worst variants first, and with
// plain words in place of ids. It does not change s.
func readable(s summary.Run) summary.Run {
	s = withOutcomes(s)
	slices.SortStableFunc(s.Scenarios, func(a, b summary.Scenario) int { return summary.WorseFirst(a.Verdict, b.Verdict) })
	for i, sc := range s.Scenarios {
		s.Scenarios[i] = inPlainWords(sc)
	}
	return s
}

func inPlainWords(sc summary.Scenario) summary.Scenario {
	sc.Faults = mapped(sc.Faults, func(f summary.FaultResult) summary.FaultResult {
		f.Witness = plainEffect(f.Witness)
		f.Reason = plainEffect(f.Reason)
		return f
	})
	sc.Invariants = mapped(sc.Invariants, func(c verify.Checked) verify.Checked {
		c.Name = CheckName(c.Name)
		return c
	})
	sc.Findings = mapped(sc.Findings, plainFinding)
	slices.SortStableFunc(sc.Findings, summary.CausesFirst)
	if sc.First != nil {
		sc.First = new(inPlainWords(*sc.First))
	}
	return sc
}

func plainFinding(f verify.Finding) verify.Finding {
	f.Invariant = CheckName(f.Invariant)
	f.Timeline = mapped(f.Timeline, plainEvent)
	return f
}

func mapped[T any](all []T, change func(T) T) []T {
	changed := make([]T, len(all))
	for i, v := range all {
		changed[i] = change(v)
	}
	return changed
}
