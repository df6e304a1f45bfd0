// Package percentile picks percentiles by the nearest rank, so each is one of the samples.
// It imports nothing of this module.
package percentile

import "math"

// Of returns the smallest sample that at least the given share of all samples does not exceed.
// The samples are in ascending order, and there is at least one.
func Of[Sample any](sorted []Sample, share float64) Sample {
	return sorted[rank(len(sorted), share)-1]
}

// FromTop is [Of] from the other end: the largest sample that at least the given share of all samples reaches.
func FromTop[Sample any](sorted []Sample, share float64) Sample {
	return sorted[len(sorted)-rank(len(sorted), share)]
}

// rank counts from 1.
func rank(samples int, share float64) int {
	return max(int(math.Ceil(share*float64(samples))), 1)
}
