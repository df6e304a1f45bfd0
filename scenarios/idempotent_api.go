package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

const (
	idempotentAPIName      = "idempotent-api"
	idempotentAPICustomers = 300
)

// idempotentAPI kills senders and loses replies while the tickets go to an API that keeps one copy for each key. Every
// attempt whose outcome is unknown is repeated, and each customer must get one copy.
func idempotentAPI() runner.Scenario {
	return runner.Scenario{
		Name:      idempotentAPIName,
		Title:     "notifyd is killed and replies are lost while it sends to an API with idempotency keys",
		Proves:    []string{"AC3", "OB-01", "OB-04", "OB-05"},
		Variants:  []runner.Variant{runner.IdempotentHTTP()},
		Schedule:  drawIdempotentAPI,
		Expect:    45 * time.Second,
		Cost:      0.4,
		RunsEarly: true,
	}
}

// drawIdempotentAPI has the sweeper off, because it would hide a message that a kill has lost.
func drawIdempotentAPI(v runner.Variant, seed uint64) runner.Schedule {
	const customers, perSecond = idempotentAPICustomers, 12
	const load = customers / perSecond * time.Second
	s := runner.Schedule{
		Seed: seed, Variant: v.Name(), NoSweeper: true,
		Minimums:  runner.Minimums{Confirmed: customers, AllDelivered: true},
		Generated: &runner.GeneratedCustomers{Count: customers, PerSecond: perSecond},
		Faults:    []runner.Scheduled{{Name: faults.ReplyLostName, Share: 0.2, Lasts: runner.Duration(load)}},
	}
	// The kills are one fewer than the attempts, and all come in the first half of the load, so that each finds a ticket.
	kills := []string{faults.KilledAfterStoringName, faults.KilledBeforeStoringName, faults.KilledAfterStoringName}
	part := load / 2 / time.Duration(len(kills))
	r := runner.NewRand(seed, idempotentAPIName, "kills")
	for i, n := range r.Perm(len(kills)) {
		after := (time.Duration(i)*part + time.Duration(r.Int64N(int64(part)))).Round(time.Millisecond)
		s.Faults = append(s.Faults, runner.Scheduled{Name: kills[n], AtTicket: true, After: runner.Duration(after)})
	}
	return s
}
