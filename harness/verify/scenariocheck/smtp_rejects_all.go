package scenariocheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	NoHotLoop = "no-hot-loop"
	DownCPU   = MailService + " CPU, server down"
)

var exactAttemptsCheck = verify.Check{
	Name:      "exact-attempts",
	Statement: "The mail server sees each email exactly as often as configured before the system gives it up (AC4).",
	Run:       checkExactAttempts,
}

func checkExactAttempts(e *verify.Evidence, r *verify.Report) {
	attempts := map[string]int{}
	for key, m := range e.Mails.ByKey {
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
			if n < e.Meta.MaxAttempts && outlastedFaults(e.History, e.Mails.ByKey[key]) {
				r.Find(verify.Invalid, key, "%s", text)
			} else {
				behindOrSlowed(e.Mails, r, n < e.Meta.MaxAttempts, key, text)
			}
		}
	}
	if emails := len(e.Final.Rows); emails > 0 {
		r.Measure("attempts per email", float64(len(e.Attempts))/float64(emails), "", fmt.Sprintf("%d configured", e.Meta.MaxAttempts))
	}
}

var hotLoopCheck = verify.Check{
	Name:      NoHotLoop,
	Statement: fmt.Sprintf("While the mail server rejects everything, notifyd uses less than %d %% of a core. Each message is delivered once per attempt (AC8).", MaxCPU),
	Run:       checkHotLoop,
}

func checkHotLoop(e *verify.Evidence, r *verify.Report) {
	checkDeliveries(e, r)
	checkCPU(e.History, r, DownCPU)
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
	mails := float64(len(e.Final.Rows))
	attempts := float64(len(e.Attempts))
	if all == 0 || mails == 0 {
		r.Find(verify.Invalid, "", "the system counted no deliveries")
		return
	}
	r.Measure("deliveries per email", all/mails, "", "by the broker, first ones and those after each delay")
	r.Measure("redeliveries per email", again/mails, "", "of one message, marked as such by the broker")
	if all > attempts*slack {
		r.Slowed(e.Mails.Lifetime(""), "", "the broker delivered %.0f messages for %.0f attempts", all, attempts)
	}
}
