package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// The customers of own-messages come until its last fault has ended.
const ownCustomers, ownRate = 560, 20

// ownMessages has each kind of message, and the faults that are about them one after the other.
func ownMessages() runner.Scenario {
	return runner.Scenario{
		Name:     "own-messages",
		Title:    "SMS, reminders, urgent and delayed messages and unsubscribes, while each provider fails in turn",
		Proves:   []string{"M6-01", "M6-06", "OB-11", "A2-10", "C-04", "C-13"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: drawOwnMessages,
		Expect:   40 * time.Second,
		Cost:     runner.CostAt(ownRate),
	}
}

func drawOwnMessages(v runner.Variant, seed uint64) runner.Schedule {
	const second = runner.Duration(time.Second)
	s := runner.Schedule{Seed: seed, Variant: v.Name(), NoSweeper: true, Faults: []runner.Scheduled{
		{Name: runner.FaultUnsubscribe},
		{Name: "sms-fails", Lasts: 3 * second},
		{Name: "sms-provider-down", After: 3 * second, Lasts: 4 * second},
		{Name: runner.FaultBacklog, After: 9 * second},
		// An outage excuses an urgent email that still waits, so the backlog must end first, on a busy machine too.
		{Name: "mail-server-down", After: 23 * second, Lasts: 4 * second},
	}}
	r := runner.NewRand(seed, "own-messages", "schedule")
	var err error
	if s.Customers, err = runner.DrawCustomers(r, ownCustomers, ownRate, false); err != nil {
		panic(err) // the numbers are fixed
	}
	s.DrawOwnMessages(r)
	return s
}
