package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

var errOrderKilled = errors.New("killed by mailproof")

// desk places the orders of a run in which the fault decides when.
type desk struct {
	plan      *Plan
	rec       *recorder
	customers *customers

	placed  int
	purpose string // of the next orders, to begin their progress
	open    sync.WaitGroup
	stop    []context.CancelCauseFunc
}

// nextCustomer passes over those who get no email without a fault: they show nothing.
func (d *desk) nextCustomer() int {
	n := d.placed + 1
	for n <= d.plan.File.Orders && !d.plan.Model.IsCustomer(d.plan.File.Address(n)) {
		n++
	}
	return n
}

func (d *desk) nextAddress() string {
	if n := d.nextCustomer(); !d.customers.outOfOrders(n) {
		return d.plan.File.Address(n)
	}
	return ""
}

// order begins that of the next customer, after the orders of those before who get no email.
func (d *desk) order(ctx context.Context) faults.Placed {
	for n := d.nextCustomer(); d.placed+1 < n; {
		done := d.beginOrder(ctx).Done
		limited, cancel := context.WithTimeout(ctx, d.plan.turn())
		select {
		case <-done:
		case <-limited.Done():
		}
		cancel()
	}
	return d.beginOrder(ctx)
}

func (d *desk) beginOrder(ctx context.Context) faults.Placed {
	d.placed++
	n := d.placed
	done := make(chan struct{})
	ctx, stop := context.WithCancelCause(ctx)
	d.stop = append(d.stop, stop)
	d.plan.Progress(fmt.Sprintf("%sorder %d", d.purpose, n))
	d.open.Go(func() {
		defer close(done)
		o := d.customers.place(ctx, n)
		if o.Failed == "" || context.Cause(ctx) != errOrderKilled {
			return
		}
		d.rec.update(func(r *facts.Record) {
			killed := &r.Orders[slices.IndexFunc(r.Orders, func(other record.Order) bool { return other.Email == o.Email })]
			killed.Failed, killed.Hung = errOrderKilled.Error(), false
		})
	})
	return faults.Placed{Email: d.plan.File.Address(n), Done: done, Kill: func() { stop(errOrderKilled); <-done }}
}

// takeOver follows the end of the fault, and returns how many orders that has placed. wait returns when they
// have ended; the end of ctx ends them.
func (d *desk) takeOver(ctx context.Context) (placed int, wait func()) {
	if d == nil {
		return 0, func() {}
	}
	forget := context.AfterFunc(ctx, func() {
		for _, stop := range d.stop {
			stop(errCutOff)
		}
	})
	return d.placed, func() { d.open.Wait(); forget() }
}
