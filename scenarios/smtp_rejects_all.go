package scenarios

import (
	"strings"
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// smtpRejectsAll is T6.3: 451 at RCPT for every email. Each is tried exactly N times at the configured
// delays, then it is DEAD with a dead letter and an alert (AC4). Meanwhile the service is nearly idle
// (AC8).
func smtpRejectsAll(d Draw) runner.Scenario {
	s := runner.Scenario{
		Name:     "smtp-rejects-all",
		Title:    "the mail server rejects every email",
		Proves:   []string{"AC4", "AC8", "M6-04", "M6-10", "M6-15"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: smtpRejectsAllSchedule,
		Expect:   35 * time.Second,
	}
	if !d.RealDelays {
		return s
	}
	s.Expect = 8 * time.Minute
	s.Waits = true
	return changed(s, func(s *runner.Schedule) {
		for _, delay := range realDelays() {
			s.RetryDelays = append(s.RetryDelays, runner.Duration(delay))
		}
	})
}

func smtpRejectsAllSchedule(v runner.Variant, seed uint64) runner.Schedule {
	customers := drawCustomers(seed, "smtp-rejects-all", 320, 40)
	for i, b := range customers {
		local, _, _ := strings.Cut(b.Recipient, "@")
		customers[i].Recipient = local + "@" + oneOfManyDomains(i)
	}
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		SendDeadline: shippedDeadline(),
		Customers:    customers,
		Faults:       []runner.Scheduled{{Name: "refuse-rcpt"}},
		Minimums:     runner.Minimums{Confirmed: 300, DeliveredExcept: new(len(customers))},
		Checks:       []string{"exact-attempts", scenariocheck.NoHotLoop},
	}
}
