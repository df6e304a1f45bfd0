package apptest

import (
	"cmp"
	"slices"
)

// quickFaults and then otherFaults are the order in which faults run: first those that find most for their time.
// "mailproof test --quick" always runs quickFaults, and of otherFaults those that it has the time for.
//
// The order comes from the saved records of the sample applications. The next fault is always the one that shows the
// most defects which no earlier fault has shown, divided by the median time of its runs. Only the defects of half of
// the applications count. quickFaults ends before a quarter of the whole time is exceeded; refused was
// added to it, because no other of its faults has an outage of the mail server. This command derives the
// order again, and measures the list on the other half:
//
//	go test ./internal/apptest -run TestLongNightlyQuickFaults -v
var (
	quickFaults = []string{
		"reply-lost", "partly-rejected", "disconnected", "step-fails", "killed-before-storing", "rejected-once",
		"flood", "bad-address", "killed-after-step", "refused",
	}
	otherFaults = []string{
		"long-outage", "rejected-after-dot", "killed-before-step", "step-slow", "stopped",
		"service-restarted", "idle-closed", "customer-returns", "worker-lost", "killed-at-random",
		"cancelled-after-email", "killed-after-storing", "cancelled-in-outage", "rate-limited", "cancelled-at-once",
		"error-after-storing", "step-reply-lost", "overlap", "service-unreachable", "cancelled-in-attempt",
		"replies-lost", "killed-child", "order-repeated", "order-concurrent", "service-paused", "cancelled-at-step",
		"cancelled-in-backoff", "paused", "slow-reply", "batch-partly-failed", "silent-connection",
	}
)

// WasQuick reports whether the quick test of the releases up to 34a8cde4 had the fault. It had no others.
func WasQuick(fault string) bool {
	return slices.Contains([]string{
		"reply-lost", "partly-rejected", "disconnected", "step-fails", "killed-before-storing", "rejected-once",
		"flood", "bad-address", "killed-after-step",
	}, fault)
}

// IsQuick reports whether each quick test has the fault.
func IsQuick(fault string) bool { return slices.Contains(quickFaults, fault) }

// byPriority puts faults into the order in which they run.
func byPriority(faults []Fault) []Fault {
	order := slices.Concat(quickFaults, otherFaults)
	return slices.SortedStableFunc(slices.Values(faults), func(a, b Fault) int {
		return cmp.Compare(slices.Index(order, a.Name), slices.Index(order, b.Name))
	})
}
