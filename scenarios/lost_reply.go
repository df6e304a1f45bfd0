package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// lostReply lets the mail server store the email and lose the 250 (T6.7). The connection is
// closed, reset or silent, or an HTTP proxy answers 502. The policy decides what happens next.
// An SMTP server also rejects the next attempt of some emails with 550, and disconnects after
// the 250 of others.
func lostReply() runner.Scenario {
	return runner.Scenario{
		Name:     "lost-reply",
		Title:    "the mail server stores the email, and its 250 is lost",
		Proves:   []string{"OB-01", "OB-03", "OB-04", "OB-07", "M6-16"},
		Variants: []runner.Variant{runner.Idempotent(), runner.AtMostOnce(), runner.AtLeastOnce(), runner.IdempotentHTTP()},
		Schedule: lostReplySchedule,
		Expect:   35 * time.Second,
	}
}

func lostReplySchedule(v runner.Variant, seed uint64) runner.Schedule {
	const perSecond = 60
	customers := drawCustomers(seed, "lost-reply", 300, perSecond)
	for i := range customers {
		if kinds := []string{faults.DeniedLater, faults.Disconnected}; i%10 < len(kinds) {
			customers[i].Recipient = fmt.Sprintf("%s%04d@customers.test", kinds[i%10], i+1)
		}
	}
	s := runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:     runner.Baseline{Count: 30, PerSecond: perSecond},
		Customers:    customers,
		Faults:       []runner.Scheduled{{Name: "lose-250", Share: 0.2}},
		Minimums:     runner.Minimums{Confirmed: 300, AllDelivered: true},
		QuiesceLimit: runner.Duration(time.Minute),
	}
	if !v.HTTP {
		s.Faults = append(s.Faults, runner.Scheduled{Name: "smtp-session-ends"})
	}
	return s
}
