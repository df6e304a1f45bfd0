package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// stalledShare: one ticket in so many goes to the domain that stalls.
const stalledShare = 4

// stalledDomain lets the mail server stall for the recipients of one domain: for some at RCPT, for the
// others after the final dot, after which it accepts the email. Meanwhile it rejects the sender of
// marketing. Tickets to other domains stay fast, and each email arrives once.
func stalledDomain() runner.Scenario {
	return runner.Scenario{
		Name:      "stalled-domain",
		Title:     "the mail server stalls for one domain, and rejects the marketing lane",
		Proves:    []string{"AC6", "M6-01"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  stalledDomainSchedule,
		Expect:    40 * time.Second,
		Exclusive: true, // its fault measures times
	}
}

func stalledDomainSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const perSecond = 25
	customers := drawCustomers(seed, "stalled-domain", 300, perSecond)
	kinds := []string{faults.StallsAtRcpt, "dot"}
	for i := 0; i < len(customers); i += stalledShare {
		customers[i].Recipient = fmt.Sprintf("%s%04d@%s", kinds[i/stalledShare%len(kinds)], i+1, faults.StalledDomain)
	}
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 20, PerSecond: perSecond},
		Customers: customers,
		Marketing: 200,
		Faults:    []runner.Scheduled{{Name: "marketing-rejected"}, {Name: runner.FaultDomain}},
		Minimums:  runner.Minimums{Confirmed: 300, AllDelivered: true},
		Checks:    []string{scenariocheck.OthersStayFast, "sweeper-explained"},
	}
}
