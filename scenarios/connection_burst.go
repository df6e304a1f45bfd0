package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	// The lanes of two mail services begin below burstConnections, and grow beyond it: the limit lets
	// 40 emails a second through.
	burstConnections, burstServiceTime = 20, 500 * time.Millisecond
	burstTickets, burstPerSecond       = 800, 100
	burstCodes                         = 16
)

// connectionBurst lets the ticket lanes grow into the mail server's connection limit, while a login code
// is requested each second. OverLimit is a value of the fake's option of that name.
func connectionBurst(overLimit, what string) runner.Scenario {
	return runner.Scenario{
		Name:     limitsName + "-" + overLimit,
		Title:    fmt.Sprintf("a burst of tickets and some login codes meet a mail server that serves %d connections, and %s", burstConnections, what),
		Proves:   []string{"AC6", "OB-10"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: func(v runner.Variant, seed uint64) runner.Schedule {
			return connectionBurstSchedule(v, seed, overLimit)
		},
		Expect: 45 * time.Second,
	}
}

func connectionBurstSchedule(v runner.Variant, seed uint64, overLimit string) runner.Schedule {
	s := runner.Schedule{
		Seed: seed, Variant: v.Name(), DefaultSettings: true,
		ServiceTime:  runner.Duration(burstServiceTime),
		OverLimit:    overLimit,
		Baseline:     runner.Baseline{Count: 5, PerSecond: burstPerSecond},
		Generated:    &runner.GeneratedCustomers{Count: burstTickets, PerSecond: burstPerSecond},
		Faults:       []runner.Scheduled{{Name: faults.ProviderConnections, Connections: burstConnections, Throughout: true}},
		Minimums:     runner.Minimums{Confirmed: burstTickets, AllDelivered: true},
		Checks:       []string{scenariocheck.LimitCostsNothing, scenariocheck.UrgentUnderLimit},
		QuiesceLimit: limitsQuiesce,
	}
	for i := 1; i <= burstCodes; i++ {
		key := fmt.Sprintf("code-%d", i)
		at := runner.Duration(time.Duration(i) * time.Second)
		s.Notifications = append(s.Notifications, runner.Notification{Key: key, To: key + "@customers.test", At: at, Urgent: true})
	}
	return s
}
