package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// reconcilePostfixLog has the kills, the lost replies and the log reader of [wholeFlood], with short timers and without the campaign.
func reconcilePostfixLog() runner.Scenario {
	return runner.Scenario{
		Name:     "reconcile-postfix-log",
		Title:    "replies are lost and processes are killed, and the reader of Postfix's log lets every email arrive exactly once",
		Proves:   []string{"OB-07"},
		Variants: []runner.Variant{runner.AtMostOnce()},
		Schedule: drawReconcilePostfixLog,
		Cost:     runner.BaseCost,
		Expect:   50 * time.Second,
	}
}

func drawReconcilePostfixLog(v runner.Variant, seed uint64) runner.Schedule {
	const second = runner.Duration(time.Second)
	return runner.Schedule{
		Seed:      seed,
		Variant:   v.Name(),
		Reconcile: runner.ByPostfixLog,
		Generated: &runner.GeneratedCustomers{Count: 400, PerSecond: 16},
		Faults: []runner.Scheduled{
			{Name: faults.ReplyLostName, Share: 0.2, Lasts: 20 * second},
			// The log has the Message-IDs of these two emails, which the mail server does not store.
			{Name: faults.KilledBeforeStoringName, AtTicket: true, After: 2 * second},
			{Name: faults.KilledBeforeStoringName, AtTicket: true, After: 6 * second},
			{Name: faults.KilledAfterStoringName, AtTicket: true, After: 10 * second},
		},
	}
}
