package apptest

import (
	"cmp"
	"slices"

	"mailproof/internal/apptest/traits"
)

// WasQuick reports whether the quick test of the releases up to 34a8cde4 had the fault. It had no others.
func WasQuick(fault string) bool {
	return slices.Contains([]string{
		"reply-lost", "partly-rejected", "disconnected", "step-fails", "killed-before-storing", "rejected-once",
		"flood", "bad-address", "killed-after-step",
	}, fault)
}

// IsQuick reports whether each quick test has the fault.
func IsQuick(fault string) bool { return traits.Of(fault).Quick }

// byPriority puts faults into the order in which they run.
func byPriority(faults []Fault) []Fault {
	return slices.SortedStableFunc(slices.Values(faults), func(a, b Fault) int {
		return cmp.Compare(traits.Priority(a.Name), traits.Priority(b.Name))
	})
}
