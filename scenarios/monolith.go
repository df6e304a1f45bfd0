package scenarios

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// onMonolith returns the scenarios of monolithd, a system of one program and one database: those
// that break neither RabbitMQ nor Kafka, and some of its own.
func onMonolith() []runner.Scenario {
	all := []runner.Scenario{
		lostReply(), killMidSend(), expiredLease(), permanentErrors(), mailServerDown(), postgresFaults(),
		lostOrderReply(), impatientCustomers(), orderFlood(), providerFailover(runner.AtMostOnce()),
	}
	for i := range all {
		s := &all[i]
		s.Name = monolithPrefix + s.Name
		s.Title = "monolithd: " + strings.ReplaceAll(s.Title, "notifyd", "monolithd")
		if s.Schedule != nil {
			*s = changed(*s, moveToMonolith)
		} else {
			*s = s.With(func(s *runner.Setup) { s.System.Monolith = true })
		}
		s.Variants = slices.DeleteFunc(slices.Clone(s.Variants), func(v runner.Variant) bool { return v.HTTP })
	}
	return append(all, ordersLimited())
}

func moveToMonolith(s *runner.Schedule) {
	s.Monolith = true
	s.NoSweeper = false // monolithd cannot turn its sweeper off
}

// lostOrderReply loses the answers to what monolithd writes: the order with its email, the claim,
// the outcome.
func lostOrderReply() runner.Scenario {
	return runner.Scenario{
		Name:     "lost-commit-reply",
		Title:    "Postgres stores something, and its response is lost: at each place that writes",
		Proves:   []string{"A1-01", "C-02", "M6-10"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: lostOrderReplySchedule,
		Expect:   60 * time.Second,
	}
}

func lostOrderReplySchedule(v runner.Variant, seed uint64) runner.Schedule {
	return inTurn(v, seed, []runner.Scheduled{
		{Name: "answer-lost-order", Times: 10},
		{Name: "answer-lost-claim", Times: 10},
		{Name: "answer-lost-settle", Times: 10},
	})
}

// impatientCustomers send the same order five times at once, and cancel it at every moment of its
// email's life.
func impatientCustomers() runner.Scenario {
	return runner.Scenario{
		Name:     "cancel-races",
		Title:    "customers send each order five times at once, and cancel it at every moment of its email's life",
		Proves:   []string{"A1-02", "C-02", "LAB-C1", "LAB-C2", "LAB-C3", "TRAP-C1-1"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: impatientCustomersSchedule,
		Expect:   25 * time.Second,
	}
}

func impatientCustomersSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const name, perSecond = "mono-cancel-races", 30
	customers := drawCustomers(seed, name, 500, perSecond)
	r := runner.NewRand(seed, name, "cancellations")
	for i := range customers {
		customers[i].Sends = 5
		customers[i].Then = []runner.Step{{After: runner.DrawEarly(r, 200*time.Millisecond), Do: runner.Cancel}, {Do: runner.Ask}}
	}
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		ServiceTime: runner.Duration(30 * time.Millisecond), // so that many cancellations meet their email while it is sent
		Baseline:    runner.Baseline{Count: 20, PerSecond: perSecond},
		Customers:   customers,
		Minimums:    runner.Minimums{Confirmed: 500, AllDelivered: true},
		Checks:      []string{scenariocheck.CancelsMeetSends},
	}
}

// orderFlood lets orders arrive at twice the rate at which their emails can be sent.
func orderFlood() runner.Scenario {
	return runner.Scenario{
		Name:     "flood",
		Title:    "orders arrive faster than their emails can be sent",
		Proves:   []string{"A1-02", "A1-05"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: orderFloodSchedule,
		Expect:   40 * time.Second,
		Alone:    true, // it would delay all others
	}
}

func orderFloodSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const orders, perSecond = 2000, 160
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		ServiceTime: runner.Duration(100 * time.Millisecond), // eight workers send 80 emails a second
		Baseline:    runner.Baseline{Count: 20, PerSecond: perSecond},
		Generated:   &runner.GeneratedCustomers{Count: orders, PerSecond: perSecond},
		P95Limit:    runner.Duration(time.Minute), // the last emails wait for all others
		Minimums:    runner.Minimums{Confirmed: orders, AllDelivered: true},
		Checks:      []string{"untouched-on-time"},
	}
}

// OnMonolith returns the names of the same scenarios on monolithd; without names, of all that run
// there.
func OnMonolith(names []string) []string {
	if len(names) == 0 {
		return list(onMonolith())
	}
	var on []string
	for _, name := range withoutAliases(names) {
		on = append(on, monolithPrefix+strings.TrimPrefix(name, monolithPrefix))
	}
	return on
}

// NeedPostgresOnly reports whether all scenarios run on monolithd, and without RabbitMQ.
func NeedPostgresOnly(chosen []runner.Scenario) bool {
	return !slices.ContainsFunc(chosen, func(s runner.Scenario) bool {
		system := s.Sample().System
		return !system.Monolith || system.WakeUps
	})
}
