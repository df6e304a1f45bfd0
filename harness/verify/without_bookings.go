package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// withoutBookings reports a run of notifications alone: it planned no customer, and no fault has added one.
func withoutBookings(config *systemConfig, ops []evidence.Op) bool {
	books := func(o evidence.Op) bool { return o.Name == "confirm" }
	return config.Params[evidence.ParamOnlyNotifications] != "" && !slices.ContainsFunc(ops, books)
}

// withSubject leaves out the checks for which a run without bookings has nothing to evaluate.
func withSubject(config *systemConfig, ops []evidence.Op, chosen []Check) []Check {
	if !withoutBookings(config, ops) {
		return chosen
	}
	idle := []string{outboxAtomicity.Name, relayComplete.Name, repeatsExplained.Name, answersAreKept.Name}
	if !slices.ContainsFunc(ops, func(o evidence.Op) bool { return o.Answer != "" }) {
		idle = append(idle, reportedStatusIsTrue.Name)
	}
	return slices.DeleteFunc(slices.Clone(chosen), func(c Check) bool { return slices.Contains(idle, c.Name) })
}
