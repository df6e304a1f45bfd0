package apptest

import "slices"

// WasQuick reports whether the quick test of the releases up to 34a8cde4 had the fault. It had no others.
func WasQuick(fault string) bool {
	return slices.Contains([]string{
		"reply-lost", "partly-rejected", "disconnected", "step-fails", "killed-before-storing", "rejected-once",
		"flood", "bad-address", "killed-after-step",
	}, fault)
}
