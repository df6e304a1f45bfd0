package verify

import (
	"cmp"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// spans is a set of times, as sorted spans that do not overlap.
type spans []span

// union returns the times that any of the spans covers.
func union(all []span) spans {
	sorted := slices.SortedFunc(slices.Values(all), func(a, b span) int { return cmp.Compare(a.from, b.from) })
	var merged spans
	for _, s := range sorted {
		last := len(merged) - 1
		switch {
		case s.to <= s.from:
		case last >= 0 && s.from <= merged[last].to:
			merged[last].to = max(merged[last].to, s.to)
		default:
			merged = append(merged, s)
		}
	}
	return merged
}

// intersect returns the times that both sets cover.
func (set spans) intersect(other spans) spans {
	var both []span
	for _, a := range set {
		for _, b := range other {
			both = append(both, span{from: max(a.from, b.from), to: min(a.to, b.to)})
		}
	}
	return union(both)
}

// within returns how much of [from, to] the set covers.
func (set spans) within(from, to int64) (covered time.Duration) {
	for _, s := range set {
		covered += time.Duration(max(0, min(s.to, to)-max(s.from, from)))
	}
	return covered
}

// outside returns how much of [from, to] the set does not cover.
func (set spans) outside(from, to int64) time.Duration {
	return time.Duration(to-from) - set.within(from, to)
}

func (s span) overlaps(other span) bool { return s.from <= other.to && s.to >= other.from }

type span struct{ from, to int64 }

func between(from, to int64) evidence.Span { return evidence.Span{From: from, To: to} }
