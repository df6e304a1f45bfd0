package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// withoutBookings reports a run of notifications alone: it planned no customer, and no fault has added one.
func (e *Evidence) withoutBookings() bool {
	books := func(o evidence.Op) bool { return o.Name == "confirm" }
	return e.Meta.Params[evidence.ParamOnlyNotifications] != "" && !slices.ContainsFunc(e.Ops, books)
}

// withSubject leaves out the checks for which a run without bookings has nothing to evaluate.
func (e *Evidence) withSubject(chosen []Check) []Check {
	if !e.withoutBookings() {
		return chosen
	}
	idle := []string{outboxAtomicity.Name, relayComplete.Name, repeatsExplained.Name, answersAreKept.Name}
	if !slices.ContainsFunc(e.Ops, func(o evidence.Op) bool { return o.Answer != "" }) {
		idle = append(idle, reportedStatusIsTrue.Name)
	}
	return slices.DeleteFunc(slices.Clone(chosen), func(c Check) bool { return slices.Contains(idle, c.Name) })
}
