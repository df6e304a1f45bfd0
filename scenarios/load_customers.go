package scenarios

import (
	"fmt"
	"math/rand/v2"

	"mailproof/harness/runner"
)

// everyWayIn gives the first customers of a scenario what [runner.Workload.DrawOwnMessages] draws.
func everyWayIn(s runner.Setup, customers int) runner.Setup {
	s.System.SMS, s.System.OwnTemplates = true, true
	s.Checks = append(s.Checks, "delay-is-honoured", "expiry-is-honoured")
	s.Undelivered = func(p runner.Plan) int { return p.MayExpire() }
	adjust := s.Adjust
	s.Adjust = func(p *runner.Plan, r *rand.Rand) {
		if adjust != nil {
			adjust(p, r)
		}
		drawn := runner.Schedule{Customers: p.DuringFaults[:min(customers, len(p.DuringFaults))]}
		drawn.DrawOwnMessages(r)
		p.Notifications = drawn.Notifications
	}
	return s
}

// oneOfManyDomains is for scenarios in which equal replies must not be taken to be about the account.
// With a single domain, no sender would do that.
func oneOfManyDomains(i int) string { return fmt.Sprintf("d%d.customers.test", i%23) }

// drawCustomers draws those of a scenario that then chooses their addresses or steps.
func drawCustomers(seed uint64, scenario string, count int, perSecond float64) []runner.Booking {
	// Under the scenario's own name, they would get the ids of its baseline.
	plan, err := runner.DrawPlan(seed, scenario+" customers", runner.Load{Bookings: count, PerSecond: perSecond})
	if err != nil {
		panic(err) // the numbers are fixed
	}
	return plan.DuringFaults
}

// shippedDeadline is for a scenario that waits for no deadline, so that a slow send on full cores does not fail.
func shippedDeadline() runner.Duration { return runner.Duration(runner.NotifydDefaults().SendDeadline) }
