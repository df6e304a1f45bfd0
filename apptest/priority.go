package apptest

import (
	"cmp"
	"slices"

	"mailproof/apptest/traits"
)

// IsQuick reports whether each quick test has the fault.
func IsQuick(fault string) bool { return traits.Of(fault).Quick }

// byPriority puts faults into the order in which they run.
func byPriority(faults []Fault) []Fault {
	return slices.SortedStableFunc(slices.Values(faults), func(a, b Fault) int {
		return cmp.Compare(traits.Priority(a.Name), traits.Priority(b.Name))
	})
}
