package scenarios

import (
	"math/rand/v2"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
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
		Setup:    smtpRejectsAllSetup,
		Expect:   35 * time.Second,
	}
	if !d.RealDelays {
		return s
	}
	s.Expect = 8 * time.Minute
	s.Waits = true
	return s.With(func(s *runner.Setup) {
		s.System.RetryDelays = realDelays()
		s.Quiesce = 10 * time.Minute
	})
}

func smtpRejectsAllSetup(runner.Variant, uint64) runner.Setup {
	return runner.Setup{
		Minimums:           evidence.Minimums{Confirmed: 300, Faults: 1},
		Undelivered:        func(p runner.Plan) int { return len(p.Baseline) + len(p.DuringFaults) },
		Checks:             append(runner.EveryEmail(), "exact-attempts", scenariocheck.NoHotLoop),
		System:             fastRetries(),
		Quiesce:            fastRetriesQuiesce,
		Load:               runner.Load{Bookings: 320, PerSecond: 40},
		Adjust:             spreadOverDomains,
		FaultsUntilSettled: true,
		MeasureCPU:         true,
		FaultNames:         []string{"refuse-rcpt"},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{faults.RefuseRcpt(env.Mail)}
		},
	}
}

func spreadOverDomains(p *runner.Plan, _ *rand.Rand) {
	for _, bookings := range [][]runner.Booking{p.Baseline, p.DuringFaults} {
		for i, b := range bookings {
			local, _, _ := strings.Cut(b.Recipient, "@")
			bookings[i].Recipient = local + "@" + oneOfManyDomains(i)
		}
	}
}
