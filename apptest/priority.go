package apptest

import (
	"cmp"
	"slices"

	"mailproof/apptest/faults"
)

// IsQuick reports whether a quick test has the fault wherever it can happen.
func IsQuick(fault string) bool { return faults.Of(fault).Quick }

// byPriority puts faults into the order in which they run.
func byPriority(all []Fault) []Fault {
	return slices.SortedStableFunc(slices.Values(all), func(a, b Fault) int {
		return cmp.Compare(a.traits().Priority, b.traits().Priority)
	})
}
