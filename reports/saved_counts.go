package reports

import (
	"slices"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// withOutcomes completes the variants that have only counts: an earlier release saved them, and
// their evidence was not evaluated again.
func withOutcomes(s summary.Run) summary.Run {
	s.Scenarios = slices.Clone(s.Scenarios)
	for i := range s.Scenarios {
		sc := &s.Scenarios[i]
		if sc.Outcomes != (verify.Outcomes{}) || sc.Marketing != (verify.Outcomes{}) {
			continue
		}
		explained := !slices.ContainsFunc(sc.Findings, func(f verify.Finding) bool { return f.Invariant == "duplicates-explained" })
		if sc.Outcomes = fromCounts(sc.Counts, explained); sc.Latency.Max >= 0 {
			sc.Outcomes.Latency = sc.Latency
		}
		if c := sc.Counts.Campaign; c != nil {
			sc.Marketing = fromCounts(*c, false)
		}
	}
	return s
}

// fromCounts gives each confirmed email to the first of the overlapping counts that has room for it.
func fromCounts(c verify.Counts, duplicatesAllowed bool) verify.Outcomes {
	o := verify.Outcomes{Confirmed: max(c.Confirmed, c.Lost), Duplicates: c.Duplicates}
	left := o.Confirmed
	take := func(n int) int {
		n = min(n, left)
		left -= n
		return n
	}
	o.Lost, o.Delivered, o.Cancelled, o.Alerted = take(c.Lost), take(c.Delivered), take(c.Cancelled), take(c.Unknown+c.Dead+c.Expired)
	if o.Pending = left; !duplicatesAllowed {
		o.Forbidden = c.Duplicates
	}
	return o
}
