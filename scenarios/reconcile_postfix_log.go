package scenarios

import "time"

// reconcilePostfixLog has the kills, the lost replies and the log reader of [wholeFlood], with short timers and without the campaign.
func reconcilePostfixLog() Scenario {
	return Scenario{
		Name:       "reconcile-postfix-log",
		Title:      "replies are lost and processes are killed, and the reader of Postfix's log lets every email arrive exactly once",
		Proves:     []string{"OB-07"},
		Variants:   []Variant{atMostOnce()},
		System:     fast(),
		Drawn:      drawReconcilePostfixLog,
		FaultNames: []string{faultReplyLost, faultKilledAfterStoring, faultKilledBeforeStoring},
		Checks:     append(everyEmail(), "cancel-is-honoured", "cancel-is-prompt", nothingStaysUnknown, exactlyOnce),
		Expect:     50 * time.Second,
	}
}

func drawReconcilePostfixLog(v Variant, seed uint64) *Schedule {
	const second = Duration(time.Second)
	return &Schedule{
		Seed:      seed,
		Variant:   v.Name(),
		Reconcile: ByPostfixLog,
		generated: &generatedCustomers{Count: 400, PerSecond: 16},
		Faults: []Scheduled{
			{Name: faultReplyLost, Share: 0.2, Lasts: 20 * second},
			// The log has the Message-IDs of these two emails, which the mail server does not store.
			{Name: faultKilledBeforeStoring, AtTicket: true, After: 2 * second},
			{Name: faultKilledBeforeStoring, AtTicket: true, After: 6 * second},
			{Name: faultKilledAfterStoring, AtTicket: true, After: 10 * second},
		},
	}
}
