package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// cancelRaces lets customers cancel and reopen at every moment of an email's life, while
// others only book. The mail server answers late, so that many cancellations come while
// their email is sent. Messages come in every way, and some cancellations fail or are parked.
// Whether each was honoured is for the checks of every scenario (C-12).
func cancelRaces() runner.Scenario {
	return runner.Scenario{
		Name:      "cancel-races",
		Title:     "customers cancel and reopen at every moment of their email's life",
		Proves:    []string{"C-01", "C-06", "C-07", "C-08", "C-09", "C-10", "C-12", "A2-14", "LAB-C1", "LAB-C2", "LAB-FLAG", "LAB-TOMB", "TRAP-C2-1", "TRAP-C2-2", "TRAP-C2-3", "TRAP-C2-4", "TRAP-C2-6", "TRAP-C2-7"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  cancelRacesSchedule,
		Expect:    45 * time.Second,
		RunsEarly: true,
	}
}

func cancelRacesSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const name, perSecond = "cancel-races", 25
	s := runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		// On a busy machine the cancellation takes seconds to reach an email that is sent.
		SendDeadline: runner.Duration(6 * time.Second),
		Baseline:     runner.Baseline{Count: 20, PerSecond: perSecond},
		Customers:    drawCustomers(seed, name, 500, perSecond),
		Faults: []runner.Scheduled{
			{Name: faults.RepliesLateName},
			{Name: faults.CancelRejectedName, After: runner.Duration(4 * time.Second)}, // the first cancellations meet no backlog
		},
		Checks: []string{scenariocheck.CancelsMeetSends},
	}
	r := runner.NewRand(seed, name, "changes")
	for i := range s.Customers {
		b := &s.Customers[i]
		if kinds := []string{faults.AcceptedLate, faults.RejectedLate}; i%5 < len(kinds) {
			b.Recipient = fmt.Sprintf("%s%04d@customers.test", kinds[i%5], i+1)
		}
		switch {
		case i%10 == 3:
			b.Then = runner.DrawRace(r, false)
		case i%5 != 4: // the others only book
			b.Overtaken, b.Then = runner.DrawChanges(r)
		}
	}
	s.DrawOwnMessages(r)
	s.Minimums = runner.Minimums{Confirmed: 500, DeliveredExcept: new(runner.Plan{Notifications: s.Notifications}.MayExpire())}
	return s
}
