package runner

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"mailproof/harness/faults"
)

// Minimums are what a run of a schedule must have tested, beside one effect of each fault.
type Minimums struct {
	// Confirmed is how many emails must have been requested and acknowledged; 0 means one.
	Confirmed int `json:"confirmed,omitempty"`
	// Injections is how often a fault must have taken effect, by its name.
	Injections map[string]int `json:"injections,omitempty"`
	// AllDelivered fails the run unless each confirmed email arrives, even if a fault explains why one is DEAD.
	AllDelivered bool `json:"all_delivered,omitempty"`
	// DeliveredExcept fails the run if more than this many confirmed messages stay undelivered; nil sets no limit.
	DeliveredExcept *int `json:"delivered_except,omitempty"`
}

func (m Minimums) problem(scheduled FaultList) error {
	if n := m.Confirmed; n < 0 || n > maxCustomers {
		return fmt.Errorf("minimums: confirmed is %d, and must be from 1 to %d", n, maxCustomers)
	}
	except := m.undelivered()
	if except != nil && *except < 0 {
		return fmt.Errorf("minimums: delivered_except is %d, and must not be negative", *except)
	}
	if m.AllDelivered && *except > 0 {
		return errors.New("minimums: all_delivered and delivered_except contradict each other: choose one")
	}
	for _, name := range slices.Sorted(maps.Keys(m.Injections)) {
		if !scheduled.has(name) {
			return fmt.Errorf("minimums: injections names %q, and no fault of the schedule has that name", name)
		}
		if n := m.Injections[name]; n < 1 {
			return fmt.Errorf("minimums: injections of %s is %d, and must be at least 1", name, n)
		}
	}
	return nil
}

// undelivered is how many confirmed messages may stay undelivered; nil sets no limit.
func (m Minimums) undelivered() *int {
	if m.DeliveredExcept == nil && m.AllDelivered {
		return new(0)
	}
	return m.DeliveredExcept
}

// apply changes the setup of a schedule as the minimums ask.
func (m Minimums) apply(setup *Setup) {
	setup.Minimums.Confirmed = max(setup.Minimums.Confirmed, m.Confirmed)
	setup.Minimums.Injections = m.Injections
	if except := m.undelivered(); except != nil {
		setup.Undelivered = func(Plan) int { return *except }
	}
}

// mayRemoveDeadLetters reports that an email may be DEAD, or leave that state: the system then removes its dead letter
// at the next comparison with the rows.
func (s Schedule) mayRemoveDeadLetters() bool {
	hasSteps := slices.ContainsFunc(s.Customers, func(b Booking) bool { return len(b.Then) > 0 })
	drawsSteps := s.Generated != nil && s.Generated.Cancel+s.Generated.Overtake > 0
	cancels := hasSteps || drawsSteps || len(s.Notifications) > 0 || s.Marketing > 0 || s.Faults.has(faults.CustomersCancelName)
	// A worker that is interrupted after a dead letter leaves a second one. Refusals alone interrupt none.
	interrupts := slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return !f.lastsThroughout() })
	except := s.Minimums.undelivered()
	mayRepeat := except == nil || (*except > 0 && interrupts)
	return mayRepeat || cancels || s.Faults.Needs(faults.NeedsDead|faults.NeedsDesk)
}
