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
func (e *Evidence) withSubject(chosen []Checker) []Checker {
	if !e.withoutBookings() {
		return chosen
	}
	idle := []string{outboxAtomicity.name, relayComplete.name, repeatsExplained.name, answersAreKept.name}
	if !slices.ContainsFunc(e.Ops, func(o evidence.Op) bool { return o.Answer != "" }) {
		idle = append(idle, reportedStatusIsTrue.name)
	}
	return slices.DeleteFunc(slices.Clone(chosen), func(c Checker) bool { return slices.Contains(idle, c.Name()) })
}
