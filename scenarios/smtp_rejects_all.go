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

func checkExactAttempts(c *checking) {
	attempts := map[string]int{}
	for key, m := range c.Mails {
		attempts[key] = len(m.Attempts)
	}
	confirmed := map[string]bool{}
	for _, op := range c.Ops {
		if op.Outcome == evidence.OpOK {
			confirmed[op.Key] = true
			for _, sms := range op.Also {
				confirmed[sms.Key] = true
			}
		}
	}
	c.looked(len(confirmed))
	for _, key := range slices.Sorted(maps.Keys(confirmed)) {
		if n := attempts[key]; n != c.Meta.MaxAttempts {
			text := fmt.Sprintf("the server saw %d attempts, %d are configured", n, c.Meta.MaxAttempts)
			if n < c.Meta.MaxAttempts && c.outlastedFaults(c.Mails[key]) {
				c.find(verify.Invalid, key, text)
			} else {
				c.behindOrSlowed(n < c.Meta.MaxAttempts, key, text)
			}
		}
	}
	if emails := len(c.Final.Rows); emails > 0 {
		c.measure("attempts per email", float64(len(c.Attempts))/float64(emails), "", fmt.Sprintf("%d configured", c.Meta.MaxAttempts))
	}
}

const (
	noHotLoop = "no-hot-loop"
	downCPU   = runner.MailService + " CPU, server down"
)

func checkHotLoop(c *checking) {
	checkDeliveries(c)
	checkCPU(c, downCPU)
}

// checkDeliveries compares the broker's deliveries with the attempts: a message that is requeued
// immediately is delivered hundreds of times per attempt.
func checkDeliveries(c *checking) {
	const slack = 1.1 // a wake-up message too many does no harm, a loop is far beyond
	var all, again float64
	for name, n := range c.Final.Counters {
		if !strings.Contains(name, "deliveries_total") {
			continue
		}
		all += n
		if strings.Contains(name, `redelivered="true"`) {
			again += n
		}
	}
	mails, attempts := float64(len(c.Final.Rows)), float64(len(c.Attempts))
	if all == 0 || mails == 0 {
		c.find(verify.Invalid, "", "the system counted no deliveries")
		return
	}
	c.measure("deliveries per email", all/mails, "", "by the broker, first ones and those after each delay")
	c.measure("redeliveries per email", again/mails, "", "of one message, marked as such by the broker")
	if all > attempts*slack {
		c.slowed(c.Lifetime(""), "", fmt.Sprintf("the broker delivered %.0f messages for %.0f attempts", all, attempts))
	}
}
