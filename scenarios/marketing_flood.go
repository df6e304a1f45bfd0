package scenarios

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	floodName = "marketing-flood"

	// besideFlood is how long tickets are measured after the hand-over.
	besideFlood = 20 * time.Second
)

// marketingFlood is T6.6: tickets alone, then while more than 50,000 marketing emails are submitted, and
// beside them (AC6). Then the campaign is stopped, which must cancel the rest of it (C-14). [wholeFlood] sends
// a campaign to its end. The other variants run [drawFloodSchedule].
func marketingFlood() runner.Scenario {
	return runner.Scenario{
		Name:     floodName,
		Title:    "tickets alongside 50,000 marketing emails; idempotent-http and at-most-once add kills, lost replies and cancellations that arrive before their confirmation",
		Proves:   []string{"AC6", "M6-01", "M6-12", "M6-17", "OB-11", "C-14", "TRAP-M6-4", "TRAP-M6-6"},
		Variants: append([]runner.Variant{runner.AtLeastOnce()}, floodFaultVariants()...),
		Setup:    marketingFloodSetup,
		Expect:   runner.FloodTakes,
		Cost:     runner.CostAt(runner.TicketRate),
		Alone:    true,
	}
}

func marketingFloodSetup(v runner.Variant, seed uint64) runner.Setup {
	if slices.Contains(floodFaultVariants(), v) {
		return drawFloodSchedule(v, seed).MustSetup()
	}
	s := runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(runner.EveryEmail(), "cancel-is-honoured", "stop-is-honoured", "ticket-latency", "marketing-rate"),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 110, Bookings: 6000, PerSecond: runner.TicketRate, Cancels: 750, UntilFaultsEnd: true},
		FaultNames: []string{faults.FloodName},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{runner.NewFullFlood(env, scenariocheck.FloodMails, besideFlood)}
		},
	}
	s.System.SendDeadline, s.System.Lease = 5*time.Second, 15*time.Second
	s = everyWayIn(s, s.Minimums.Confirmed)
	s.Checks = append(s.Checks, "flood-is-accepted", "backlog-present")
	runner.WithFlood(&s)
	return s
}
