package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// The faults in which customers order twice.
const (
	orderRepeated   = "order-repeated"
	orderConcurrent = "order-concurrent"
	customerReturns = "customer-returns"
)

// occasions are those that the customers of a fault take in turn.
var occasions = map[string][]record.Occasion{
	orderRepeated:   {record.AfterSuccess, record.AfterEmail, record.AfterRestart},
	orderConcurrent: {record.AtOnce},
	customerReturns: {record.AfterSuccess, record.AfterEmail},
}

const (
	mostRepeats = 20 // customers who order twice in one of these faults
	mostRetries = 3  // of an order that has failed
	// jobEnds is the time that a sender gets to finish a job after its email. It is longer than the
	// time in which a kill excuses a duplicate.
	jobEnds = 2500 * time.Millisecond
)

// planRepeats says who orders twice in a fault, and when.
func planRepeats(fault string, customers []string) (plan []record.Repeat) {
	each, when := 1, occasions[fault]
	if fault == customerReturns {
		each = 2
	}
	for i := range min(len(customers)/each, mostRepeats) {
		again := record.Repeat{Order: record.Order{Email: customers[i*each]}, When: when[i%len(when)]}
		if fault == customerReturns {
			again.InPlaceOf = customers[i*each+1]
		}
		plan = append(plan, again)
	}
	return plan
}

// repeater places the same order a second time: in the faults that have [occasions], and after any fault that has made
// an order fail.
type repeater struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	queries   *queries
	clock     *clock
	customers *customers
	opener    *opener
}

// orderTwice places all orders of a fault that has [occasions].
func (re *repeater) orderTwice(ctx context.Context, f *Fault, armed <-chan error) error {
	if err := <-armed; err != nil || re.effect.skipped != nil {
		return err
	}
	file := re.plan.File
	plan := planRepeats(f.Name, re.plan.addresses())
	re.rec.update(func(r *facts.Record) { r.Began = evidence.Now() })
	defer re.rec.update(func(r *facts.Record) { r.Ordered, r.Repaired = evidence.Now(), evidence.Now() })
	for n := 1; n <= file.Orders && re.customers.answers(ctx); n++ {
		re.customers.announce(n)
		re.orderAsPlanned(ctx, n, plan)
	}
	if err := re.clock.passDelay(ctx); err != nil {
		return err
	}
	if err := re.repeatLater(ctx, plan); err != nil {
		return err
	}
	r := re.rec.snapshot()
	re.effect.witness = repeatWitness(r.Repeats)
	if len(r.Repeats) == 0 {
		re.effect.skipped = faults.Skipped("too few orders have succeeded to repeat one; raise orders")
	} else if f.Name == customerReturns && !slices.ContainsFunc(r.Repeats, r.Owes) {
		re.effect.skipped = faults.Skipped("the application refused each order of a returning customer. The first: " + r.Repeats[0].Failed)
	}
	return context.Cause(ctx)
}

// orderAsPlanned places an order, and its repeat if that does not wait for the email.
func (re *repeater) orderAsPlanned(ctx context.Context, n int, plan []record.Repeat) {
	limited, cancel := context.WithTimeout(ctx, re.plan.File.Within+re.plan.turn())
	defer cancel()
	address := re.plan.File.Address(n)
	switch i := slices.IndexFunc(plan, func(p record.Repeat) bool { return p.Email == address || p.InPlaceOf == address }); {
	case i < 0:
		re.customers.place(limited, n)
	case plan[i].InPlaceOf == address:
	case plan[i].When == record.AtOnce:
		var other sync.WaitGroup
		other.Go(func() { re.customers.placeAgain(ctx, plan[i]) })
		re.customers.place(limited, n)
		other.Wait()
		re.rec.update(func(r *facts.Record) { // the one that wins is the order
			if first, second := &r.Orders[len(r.Orders)-1], &r.Repeats[len(r.Repeats)-1].Order; first.Failed != "" {
				*first, *second = *second, *first
			}
		})
	default:
		if re.customers.place(limited, n).Failed == "" && plan[i].When == record.AfterSuccess {
			re.customers.placeAgain(ctx, plan[i])
		}
	}
}

// repeatLater places the repeats that wait until the job of the first order is gone.
func (re *repeater) repeatLater(ctx context.Context, plan []record.Repeat) error {
	plan = slices.DeleteFunc(slices.Clone(plan), func(p record.Repeat) bool {
		_, succeeded := re.customers.Order(p.Email)
		return !succeeded || p.When != record.AfterEmail && p.When != record.AfterRestart
	})
	if len(plan) == 0 {
		return nil
	}
	unserved := func(p record.Repeat) bool { return !re.customers.Served(p.Email) }
	re.arrivals.await(ctx, re.plan.File.Within, func() bool { return !slices.ContainsFunc(plan, unserved) })
	plan = slices.DeleteFunc(plan, unserved)
	for _, when := range []record.Occasion{record.AfterEmail, record.AfterRestart} {
		due := slices.DeleteFunc(slices.Clone(plan), func(p record.Repeat) bool { return p.When != when })
		if len(due) == 0 || !sleep.For(ctx, jobEnds) {
			continue
		}
		if when == record.AfterRestart {
			if restarted, err := re.restartServers(ctx); err != nil {
				return err
			} else if !restarted {
				when = record.AfterEmail
			}
		}
		for _, again := range due {
			again.When = when
			if re.customers.answers(ctx) {
				re.customers.placeAgain(ctx, again)
			}
		}
	}
	return re.clock.passDelay(ctx)
}

// restartServers makes the processes that take orders forget what they have only in memory. It does
// nothing while an email is on its way: other faults are for that.
func (re *repeater) restartServers(ctx context.Context) (restarted bool, err error) {
	if re.arrivals.missing() > 0 {
		return false, nil
	}
	for _, p := range re.system.Supervisor.Processes() {
		if p.Ready == "" || !p.Program.Kill {
			continue
		}
		if err := p.Kill(ctx); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return false, application.OfHarness(err)
		}
		restarted = true
	}
	re.customers.awaitReady(ctx, true)
	return restarted, nil
}

// retryFailed sends the orders again that a fault has made fail, as the sender of a webhook does. It follows
// the fault, so that a retry cannot meet a step that is meant for another customer.
func (re *repeater) retryFailed(ctx context.Context) error {
	if !yes(re.plan.File.Idempotent) || re.plan.learning() || re.effect.skipped != nil || re.effect.silence != nil {
		return nil
	}
	failed := func() []string {
		r := re.rec.snapshot()
		r.Excused = re.effect.excused
		return re.plan.Model.Unconfirmed(r)
	}
	if len(failed()) == 0 {
		return nil
	}
	defer re.rec.noteOrdered()
	re.plan.Progress("failed orders are sent again")
	re.customers.awaitReady(ctx, true)
	re.queries.noteUnlisted(ctx, failed())
	if err := re.opener.openBeforeRepeat(ctx, failed()); err != nil {
		return err
	}
	for round := 0; round < mostRetries && len(failed()) > 0 && sleep.For(ctx, breather<<round); round++ {
		for _, address := range failed() {
			if re.customers.answers(ctx) {
				re.customers.placeAgain(ctx, record.Repeat{Order: record.Order{Email: address}, When: record.AfterFailure})
			}
		}
	}
	return re.clock.passDelay(ctx)
}

// repeatWitness is the witness of a fault in which customers order twice.
func repeatWitness(repeats []record.Repeat) string {
	refused := slices.DeleteFunc(slices.Clone(repeats), func(p record.Repeat) bool { return p.Failed == "" })
	return fmt.Sprintf("second requests: %d, of which the application refused %d", len(repeats), len(refused))
}
