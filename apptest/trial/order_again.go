package trial

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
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

func yes(field *bool) bool { return field != nil && *field }

// holdsWrites reports whether a fault widens a race at the proxies.
func (t *Plan) holdsWrites(f *Fault) bool {
	return f.Name == orderConcurrent && len(t.File.Services)+len(t.Learned.Servers) > 0
}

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

// orderTwice places all orders of a fault that has [occasions].
func (t *trial) orderTwice(ctx context.Context, f *Fault, armed <-chan error) error {
	if err := <-armed; err != nil || t.run.skipped != nil {
		return err
	}
	file, plan := t.tester.File, planRepeats(f.Name, shoppers{t}.Addresses())
	t.update(func(r *facts.Record) { r.Began = evidence.Now() })
	defer t.update(func(r *facts.Record) { r.Ordered, r.Repaired = evidence.Now(), evidence.Now() })
	for n := 1; n <= file.Orders && t.answers(ctx); n++ {
		t.announceOrder(n)
		t.orderAsPlanned(ctx, n, plan)
	}
	if err := t.passDelay(ctx); err != nil {
		return err
	}
	if err := t.repeatLater(ctx, plan); err != nil {
		return err
	}
	r := t.snapshot()
	if t.run.witness = r.Repeated(); len(r.Repeats) == 0 {
		t.run.skipped = faults.Skipped("too few orders have succeeded to repeat one; raise orders")
	} else if f.Name == customerReturns && !slices.ContainsFunc(r.Repeats, r.Owes) {
		t.run.skipped = faults.Skipped("the application refused each order of a returning customer. The first: " + r.Repeats[0].Failed)
	}
	return context.Cause(ctx)
}

// answers is false once two commands have hung: each further one would cost within.
func (t *trial) answers(ctx context.Context) (so bool) {
	t.update(func(r *facts.Record) { so = r.Hung() < 2 })
	return so && ctx.Err() == nil
}

// orderAsPlanned places an order, and its repeat if that does not wait for the email.
func (t *trial) orderAsPlanned(ctx context.Context, n int, plan []record.Repeat) {
	limited, cancel := context.WithTimeout(ctx, t.tester.File.Within+t.turn())
	defer cancel()
	address := t.tester.File.Address(n)
	switch i := slices.IndexFunc(plan, func(p record.Repeat) bool { return p.Email == address || p.InPlaceOf == address }); {
	case i < 0:
		t.placeOrder(limited, n)
	case plan[i].InPlaceOf == address:
	case plan[i].When == record.AtOnce:
		var other sync.WaitGroup
		other.Go(func() { t.placeAgain(ctx, plan[i]) })
		t.placeOrder(limited, n)
		other.Wait()
		t.update(func(r *facts.Record) { // the one that wins is the order
			if first, second := &r.Orders[len(r.Orders)-1], &r.Repeats[len(r.Repeats)-1].Order; first.Failed != "" {
				*first, *second = *second, *first
			}
		})
	default:
		if t.placeOrder(limited, n).Failed == "" && plan[i].When == record.AfterSuccess {
			t.placeAgain(ctx, plan[i])
		}
	}
}

// repeatLater places the repeats that wait until the job of the first order is gone.
func (t *trial) repeatLater(ctx context.Context, plan []record.Repeat) error {
	plan = slices.DeleteFunc(slices.Clone(plan), func(p record.Repeat) bool {
		_, succeeded := shoppers{t}.Order(p.Email)
		return !succeeded || p.When != record.AfterEmail && p.When != record.AfterRestart
	})
	if len(plan) == 0 {
		return nil
	}
	unserved := func(p record.Repeat) bool { return !shoppers{t}.Served(p.Email) }
	t.await(ctx, t.tester.File.Within, func() bool { return !slices.ContainsFunc(plan, unserved) })
	plan = slices.DeleteFunc(plan, unserved)
	for _, when := range []record.Occasion{record.AfterEmail, record.AfterRestart} {
		due := slices.DeleteFunc(slices.Clone(plan), func(p record.Repeat) bool { return p.When != when })
		if len(due) == 0 || !sleep.For(ctx, jobEnds) {
			continue
		}
		if when == record.AfterRestart {
			if restarted, err := t.restartServers(ctx); err != nil {
				return err
			} else if !restarted {
				when = record.AfterEmail
			}
		}
		for _, again := range due {
			again.When = when
			if t.answers(ctx) {
				t.placeAgain(ctx, again)
			}
		}
	}
	return t.passDelay(ctx)
}

// restartServers makes the processes that take orders forget what they have only in memory. It does
// nothing while an email is on its way: other faults are for that.
func (t *trial) restartServers(ctx context.Context) (restarted bool, err error) {
	if t.missing() > 0 {
		return false, nil
	}
	for _, p := range t.Processes() {
		if p.Ready == "" || !p.Program.Kill {
			continue
		}
		if err := p.Kill(ctx); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return false, application.OfHarness(err)
		}
		restarted = true
	}
	t.awaitReady(ctx, true)
	return restarted, nil
}

// retryFailed sends the orders again that a fault has made fail, as the sender of a webhook does. It follows
// the fault, so that a retry cannot meet a step that is meant for another customer.
func (t *trial) retryFailed(ctx context.Context) error {
	if !yes(t.tester.File.Idempotent) || t.how == pace.Learning || t.run.skipped != nil || t.run.silence != nil {
		return nil
	}
	failed := func() []string {
		r := t.snapshot()
		r.Excused = t.run.excused
		return t.tester.Model.Unconfirmed(r)
	}
	if len(failed()) == 0 {
		return nil
	}
	defer t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	t.tester.Progress("failed orders are sent again")
	t.awaitReady(ctx, true)
	t.noteUnlisted(ctx, failed())
	if err := t.openBeforeRepeat(ctx, failed()); err != nil {
		return err
	}
	for round := 0; round < mostRetries && len(failed()) > 0 && sleep.For(ctx, breather<<round); round++ {
		for _, address := range failed() {
			if t.answers(ctx) {
				t.placeAgain(ctx, record.Repeat{Order: record.Order{Email: address}, When: record.AfterFailure})
			}
		}
	}
	return t.passDelay(ctx)
}

// noteUnlisted asks expect about the failed orders that have an email, before a repeat or open changes the answer.
func (t *trial) noteUnlisted(ctx context.Context, failed []string) {
	emailed := facts.Filter(failed, func(customer string) bool { return slices.Contains(t.snapshot().Recipients(), customer) })
	if t.tester.File.Expect == "" || len(emailed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	out, err := t.LoggedOutput(ctx, "expect", t.tester.File.Expect)
	if err != nil {
		return // it is asked again after the repeats, and must succeed then
	}
	lines := facts.Filter(ofCustomers(linesOf(out), t.tester.File), func(l record.Line) bool { return slices.Contains(emailed, l.Recipient) })
	unlisted := slices.DeleteFunc(emailed, func(customer string) bool {
		return slices.ContainsFunc(lines, func(l record.Line) bool { return l.Recipient == customer })
	})
	t.update(func(r *facts.Record) {
		r.Unlisted = append(r.Unlisted, lines...)
		if len(unlisted) > 0 {
			r.Notes = append(r.Notes, judge.Some(unlisted)+" had an email for a failed order that expect did not list, until mailproof sent the order again. "+
				"If a client may give up instead, that is sent-before-commit.")
		}
	})
}

// passDelay makes the latest orders due, in an application that sends only when its clock is moved.
func (t *trial) passDelay(ctx context.Context) error {
	if t.tester.Model.Delay == 0 || !sleep.For(ctx, t.tester.File.Quiet) {
		return nil
	}
	if err := t.readExpect(ctx); err != nil {
		return err
	}
	return t.step(t.view().Ahead + t.tester.Model.Delay)
}

func (t *trial) placeAgain(ctx context.Context, again record.Repeat) {
	ctx, cancel := context.WithTimeout(ctx, t.tester.File.Within+t.turn())
	defer cancel()
	variables := t.tester.File.CustomerVariables(application.Number(again.Email))
	if again.InPlaceOf != "" {
		variables["N"] = strconv.Itoa(application.Number(again.InPlaceOf))
	}
	again.From = evidence.Now()
	again.Order = t.runOrder(ctx, again.Order, variables)
	t.update(func(r *facts.Record) { r.Repeats = append(r.Repeats, again) })
}
