package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/wire"
)

// CancelledAtStep is the fault in which a customer cancels at each step of an email.
const CancelledAtStep = "cancelled-at-step"

// cancelledAtEachStep learns the steps of an order, and lets one customer cancel at each that follows
// the order's answer.
func cancelledAtEachStep(a *Application, p Params) Outage {
	return arm(a, p, nil, func(ctx context.Context, r *armed) (Witness, error) {
		w := newStepWatch(r)
		r.Proxies.Watch(w.hooks())
		defer r.Proxies.Watch(wire.Hooks{})
		defer r.holdNoMore(ctx, 0)
		r.Broken(Breaks{}) // the steps were seen, but none is broken
		if err := w.learn(ctx); err != nil {
			return Witness{}, err
		}
		met, missed, err := w.cancelAtSteps(ctx, w.Customers.Grace(), w.cancelAt)
		switch {
		case err != nil:
			return Witness{}, err
		case len(met) == 0 && len(missed) > 0:
			return Witness{}, Skipped(missed[0])
		case len(met) == 0:
			return Witness{}, Inapplicable("no step in a service follows the response to an order")
		}
		r.Broken(Breaks{Uncancelled: missed})
		return Witness{Text: "customers cancelled at " + strings.Join(met, ", "), Count: len(met)}, w.rejectOneMore(ctx)
	})
}

// perCancellation is the time that a step may take besides the grace.
const perCancellation = 10 * time.Second

// cancelAtSteps calls at for one step after the other. Each of them can use up a whole wait if the
// application hangs, so it leaves out the rest when they have used one together.
func (w *stepWatch) cancelAtSteps(ctx context.Context, grace time.Duration, at func(context.Context, int) (Case, bool, error)) (met, missed []string, err error) {
	end := time.Now().Add(w.Wait)
	for i, step := range w.breaks.Steps {
		if i == 0 || step.Process == OrderCommand || step.Service == TheMailServer || !w.chosenStep(step) {
			continue
		}
		if time.Now().After(end) {
			missed = append(missed, step.Label()+": the application hung or was too slow at earlier steps")
			continue
		}
		end = end.Add(grace + perCancellation)
		c, cancelled, err := at(ctx, i)
		switch {
		case err != nil:
			return nil, nil, err
		case cancelled:
			met = append(met, c.Label)
		case c.Untried != "":
			missed = append(missed, c.Label+": "+c.Untried)
		}
	}
	return met, missed, ctx.Err()
}

// cancelAt holds a step until the cancellation is answered, and no longer: a service that is slow is
// not healthy. An attempt may follow at once. It is held and rejected until the grace is over, so the
// next one shows whether the step has undone the cancellation.
func (w *stepWatch) cancelAt(ctx context.Context, i int) (c Case, cancelled bool, err error) {
	step, way, when := w.breaks.Steps[i], StepSlow, "before "
	if step.Takes || step.polled { // only the reply says that it is this customer's
		way, when = StepReplyLost, "after "
	}
	own := &armed{Application: w.Application, Params: w.Params, ids: map[string]bool{}}
	own.ID = fmt.Sprintf("%s-step-%d", w.ID, i)
	defer own.holdNoMore(ctx, 0)
	var (
		cancelling sync.WaitGroup
		unarmed    error
	)
	t := w.trapAt(target{Step: step, index: i}, way)
	t.instead = func() {
		order := <-t.order
		select {
		case <-order.Done:
		case <-time.After(slowStep):
			return // the order waits for this step
		}
		if _, cancelled = w.Customers.Order(order.Email); !cancelled {
			return
		}
		if !slices.ContainsFunc(w.breaks.Steps[:i], func(s Step) bool { return s.Service == TheMailServer }) {
			unarmed = own.add(w.heldAndRejected(order.Email, 0)...)
		}
		answered := make(chan struct{})
		cancelling.Go(func() { own.cancelAnd(ctx, order.Email, when+step.Label(), answered) })
		select {
		case <-answered:
		case <-time.After(blocked):
		}
	}
	c, _, err = w.try(ctx, t)
	cancelling.Wait()
	return c, cancelled, errors.Join(err, unarmed)
}

// rejectOneMore rejects the first attempt of the next customer, who does not cancel. The run waits for
// that email, and so for the time after which the application tries again.
func (w *stepWatch) rejectOneMore(ctx context.Context) error {
	address := w.NextCustomer()
	if address == "" {
		return nil
	}
	w.turn("", nil)
	if err := w.add(w.heldAndRejected(address, 1)[0]); err != nil {
		return err
	}
	w.Order(ctx)
	w.within(ctx, w.Wait, w.applied)
	return ctx.Err()
}
