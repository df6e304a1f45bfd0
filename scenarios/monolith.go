package scenarios

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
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
		s.System.Monolith = true
		s.Variants = slices.DeleteFunc(slices.Clone(s.Variants), func(v runner.Variant) bool { return v.HTTP })
	}
	return append(all, ordersLimited())
}

// lostOrderReply loses the answers to what monolithd writes: the order with its email, the claim,
// the outcome.
func lostOrderReply() runner.Scenario {
	s := infraScenario("lost-commit-reply", "Postgres stores something, and its response is lost: at each place that writes",
		"answer-lost-order", "answer-lost-claim", "answer-lost-settle")
	s.Proves = []string{"A1-01", "C-02", "M6-10"}
	s.Exclusive = false // the proxy is the variant's own
	s.System.Proxies = true
	return s
}

// impatientCustomers send the same order five times at once, and cancel it at every moment of its
// email's life.
func impatientCustomers() runner.Scenario {
	s := runner.Scenario{
		Name:     "cancel-races",
		Title:    "customers send each order five times at once, and cancel it at every moment of its email's life",
		Proves:   []string{"A1-02", "C-02", "LAB-C1", "LAB-C2", "LAB-C3", "TRAP-C1-1"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Minimums: evidence.Minimums{Confirmed: 500},
		Checks:   append(runner.EveryEmail(), "cancel-is-honoured", scenariocheck.CancelsMeetSends),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 500, PerSecond: 30},
		Adjust: func(p *runner.Plan, r *rand.Rand) {
			for i := range p.DuringFaults {
				p.DuringFaults[i].Sends = 5
				p.DuringFaults[i].Then = []runner.Step{{After: runner.DrawEarly(r, 200*time.Millisecond), Do: runner.Cancel}, {Do: runner.Ask}}
			}
		},
		Faults: func(*runner.Env) []faults.Fault { return nil },
		Expect: 25 * time.Second,
	}
	s.System.ServiceTime = 30 * time.Millisecond // so that many cancellations meet their email while it is sent
	return s
}

// orderFlood lets orders arrive at twice the rate at which their emails can be sent.
func orderFlood() runner.Scenario {
	const orders = 2000
	s := runner.Scenario{
		Name:     "flood",
		Title:    "orders arrive faster than their emails can be sent",
		Proves:   []string{"A1-02", "A1-05"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Minimums: evidence.Minimums{Confirmed: orders},
		// The last emails wait for all others.
		Checks: slices.DeleteFunc(runner.EveryEmail(), func(name string) bool { return name == "on-time" }),
		System: runner.FastSystem(),
		Load:   runner.Load{Baseline: 20, Bookings: orders, PerSecond: 160},
		Faults: func(*runner.Env) []faults.Fault { return nil },
		Expect: 40 * time.Second,
		Alone:  true, // it would delay all others
	}
	s.System.ServiceTime = 100 * time.Millisecond // eight workers send 80 emails a second
	return s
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
	return !slices.ContainsFunc(chosen, func(s runner.Scenario) bool { return !s.System.Monolith || s.System.WakeUps })
}
