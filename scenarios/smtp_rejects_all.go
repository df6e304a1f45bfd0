package scenarios

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// smtpRejectsAll is T6.3: 451 at RCPT for every email. Each is tried exactly N times at the configured
// delays, then it is DEAD with a dead letter and an alert (AC4). Meanwhile the service is nearly idle
// (AC8).
func smtpRejectsAll(d Draw) runner.Scenario {
	s := runner.Scenario{
		Name:               "smtp-rejects-all",
		Title:              "the mail server rejects every email",
		Proves:             []string{"AC4", "AC8", "M6-04", "M6-10", "M6-15"},
		Variants:           []runner.Variant{runner.AtLeastOnce()},
		Minimums:           evidence.Minimums{Confirmed: 300, Faults: 1},
		Undelivered:        func(_ runner.Variant, p runner.Plan) int { return len(p.Baseline) + len(p.DuringFaults) },
		Checks:             append(runner.EveryEmail(), "exact-attempts", noHotLoop),
		System:             fastRetries(),
		Quiesce:            fastRetriesQuiesce,
		Load:               runner.Load{Bookings: 320, PerSecond: 40},
		Adjust:             spreadOverDomains,
		Expect:             35 * time.Second,
		FaultsUntilSettled: true,
		MeasureCPU:         true,
		FaultNames:         []string{"refuse-rcpt"},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{faults.RefuseRcpt(env.Mail)}
		},
	}
	if d.RealDelays {
		s.System.RetryDelays = realDelays()
		s.Quiesce, s.Expect, s.Waits = 10*time.Minute, 8*time.Minute, true
	}
	return s
}

func spreadOverDomains(p *runner.Plan, _ *rand.Rand) {
	for _, bookings := range [][]runner.Booking{p.Baseline, p.DuringFaults} {
		for i, b := range bookings {
			local, _, _ := strings.Cut(b.Recipient, "@")
			bookings[i].Recipient = local + "@" + oneOfManyDomains(i)
		}
	}
}

var exactAttemptsCheck = verify.Check{
	Name:      "exact-attempts",
	Statement: "The mail server sees each email exactly as often as configured before the system gives it up (AC4).",
	Run:       checkExactAttempts,
}

func checkExactAttempts(e *verify.Evidence, r *verify.Report) {
	attempts := map[string]int{}
	for key, m := range e.Mails {
		attempts[key] = len(m.Attempts)
	}
	confirmed := map[string]bool{}
	for _, op := range e.Ops {
		if op.Outcome == evidence.OpOK {
			confirmed[op.Key] = true
			for _, sms := range op.Also {
				confirmed[sms.Key] = true
			}
		}
	}
	r.Looked(len(confirmed))
	for _, key := range slices.Sorted(maps.Keys(confirmed)) {
		if n := attempts[key]; n != e.Meta.MaxAttempts {
			text := fmt.Sprintf("the server saw %d attempts, %d are configured", n, e.Meta.MaxAttempts)
			if n < e.Meta.MaxAttempts && outlastedFaults(e, e.Mails[key]) {
				r.Find(verify.Invalid, key, "%s", text)
			} else {
				behindOrSlowed(e, r, n < e.Meta.MaxAttempts, key, text)
			}
		}
	}
	if emails := len(e.Final.Rows); emails > 0 {
		r.Measure("attempts per email", float64(len(e.Attempts))/float64(emails), "", fmt.Sprintf("%d configured", e.Meta.MaxAttempts))
	}
}

const (
	noHotLoop = "no-hot-loop"
	downCPU   = runner.MailService + " CPU, server down"
)

var hotLoopCheck = verify.Check{
	Name:      noHotLoop,
	Statement: fmt.Sprintf("While the mail server rejects everything, notifyd uses less than %d %% of a core. Each message is delivered once per attempt (AC8).", maxCPU),
	Run:       checkHotLoop,
}

func checkHotLoop(e *verify.Evidence, r *verify.Report) {
	checkDeliveries(e, r)
	checkCPU(e, r, downCPU)
}

// checkDeliveries compares the broker's deliveries with the attempts: a message that is requeued
// immediately is delivered hundreds of times per attempt.
func checkDeliveries(e *verify.Evidence, r *verify.Report) {
	const slack = 1.1 // a wake-up message too many does no harm, a loop is far beyond
	var all, again float64
	for name, n := range e.Final.Counters {
		if !strings.Contains(name, "deliveries_total") {
			continue
		}
		all += n
		if strings.Contains(name, `redelivered="true"`) {
			again += n
		}
	}
	mails, attempts := float64(len(e.Final.Rows)), float64(len(e.Attempts))
	if all == 0 || mails == 0 {
		r.Find(verify.Invalid, "", "the system counted no deliveries")
		return
	}
	r.Measure("deliveries per email", all/mails, "", "by the broker, first ones and those after each delay")
	r.Measure("redeliveries per email", again/mails, "", "of one message, marked as such by the broker")
	if all > attempts*slack {
		r.Slowed(e.Lifetime(""), "", "the broker delivered %.0f messages for %.0f attempts", all, attempts)
	}
}
