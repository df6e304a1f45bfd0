package trial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func (t *Plan) starter(f *Fault) func(context.Context, application.File, string, string, uint64, int) (*application.System, error) {
	if f.watched() || t.looksForCommits(f) || t.holdsWrites(f) || t.newJobLog(f) != nil {
		return t.Machine.StartWatched
	}
	return t.Machine.Start
}

// looksForCommits reports whether only the proxies can show that an order exists which another fault has
// made fail: there is no expect to ask.
func (t *Plan) looksForCommits(f *Fault) bool {
	return f.Kind.Make != nil && !f.watched() && !f.floods() && t.File.Order != "" && t.Model.FailedOrderMayExist() && t.File.Compose == "" && len(t.File.Services) > 0
}

// noteCommit marks the orders in progress whose address a service has stored.
func (t *trial) noteCommit(data []byte) {
	t.update(func(r *facts.Record) {
		for _, o := range r.Orders {
			if o.To == 0 && bytes.Contains(data, []byte(o.Email)) && !slices.Contains(r.Committed, o.Email) {
				r.Committed = append(r.Committed, o.Email)
			}
		}
	})
}

// desk places the orders of a run in which the fault decides when.
type desk struct {
	placed  int
	purpose string // of the next orders, to begin their progress
	open    sync.WaitGroup
	stop    []context.CancelCauseFunc
}

var errOrderKilled = errors.New("killed by mailproof")

// lendOrders lets a fault place orders, and note what it has broken.
func (t *trial) lendOrders(a *faults.Application) {
	a.OnlyStep, a.Workload = t.tester.Step, t.tester.Model.Workload
	a.Quick = t.tester.Quick
	a.Broken = func(b record.Breaks) { t.update(func(r *facts.Record) { r.Breaks = &b }) }
	a.Ordered = func() (ended bool) { t.update(func(r *facts.Record) { ended = r.Ordered > 0 }); return ended }
	if !facts.Watched(t.record.Fault) && t.record.Schedule == nil || t.tester.File.Order == "" {
		return
	}
	t.openDesk(a, 0)
}

// openDesk lets a fault place the orders that follow so many.
func (t *trial) openDesk(a *faults.Application, placed int) {
	m := t.tester.Model
	t.desk = &desk{placed: placed}
	// A customer who gets no email without a fault shows nothing.
	next := func() int {
		n := t.desk.placed + 1
		for n <= t.tester.File.Orders && !m.IsCustomer(t.tester.File.Address(n)) {
			n++
		}
		return n
	}
	a.Breaking = func(step string, n, of int) { t.desk.purpose = fmt.Sprintf("breaks %d of %d (%s), ", n, of, step) }
	a.MaxOrders = t.tester.Supply.Max
	a.NextCustomer = func() string {
		if n := next(); !t.outOfOrders(n) {
			return t.tester.File.Address(n)
		}
		return ""
	}
	a.Order = func(ctx context.Context) faults.Placed {
		for n := next(); t.desk.placed+1 < n; {
			done := t.beginOrder(ctx).Done
			limited, cancel := context.WithTimeout(ctx, t.turn())
			select {
			case <-done:
			case <-limited.Done():
			}
			cancel()
		}
		return t.beginOrder(ctx)
	}
	a.Served = func(customer string) bool {
		got := slices.DeleteFunc(t.Ledger(), func(a ledger.Attempt) bool { return !a.Stored || facts.RecipientOf(a) != customer })
		return m.Delay > 0 || len(got) >= m.Due(customer)
	}
}

func (t *trial) beginOrder(ctx context.Context) faults.Placed {
	t.desk.placed++
	n, done := t.desk.placed, make(chan struct{})
	ctx, stop := context.WithCancelCause(ctx)
	t.desk.stop = append(t.desk.stop, stop)
	t.tester.Progress(fmt.Sprintf("%sorder %d", t.desk.purpose, n))
	t.desk.open.Go(func() {
		defer close(done)
		o := t.placeOrder(ctx, n)
		if o.Failed == "" || context.Cause(ctx) != errOrderKilled {
			return
		}
		t.update(func(r *facts.Record) {
			killed := &r.Orders[slices.IndexFunc(r.Orders, func(other record.Order) bool { return other.Email == o.Email })]
			killed.Failed, killed.Hung = errOrderKilled.Error(), false
		})
	})
	return faults.Placed{Email: t.tester.File.Address(n), Done: done, Kill: func() { stop(errOrderKilled); <-done }}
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
