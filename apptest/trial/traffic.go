package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// breather follows an order that failed, so that a short outage does not use up all orders.
	breather = 500 * time.Millisecond
	// maxOrderPause limits the time between two orders that fail after the fault.
	maxOrderPause = 2 * time.Second
	awaitsFault   = "waits for the fault to take effect and end"
	// maxFailedOrders ends the first run if none has succeeded.
	maxFailedOrders = 5
	// startGrace is for how long they may fail if a process does not say when it is ready.
	startGrace = 10 * time.Second
)

var errCutOff = errors.New("cut off")

// traffic is the usual orders of a trial, or its workload. They run beside the fault. Afterwards a new order must
// succeed, and its email must arrive.
type traffic struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	clock     *clock
	customers *customers

	desk *desk // nil unless the fault places the first orders
	// usual is the number of orders that are placed in any case. The others are kept for [lastEmail] and [retryProbe].
	usual int
	// heldBack is the address of the last of their customers, who orders after the fault; "" if the fault needs all.
	heldBack string
	repaired chan struct{} // closed when the fault has ended, and the record says so
}

// orderWhile places the orders, or runs the workload, and returns when that and the fault have ended.
// Some time after the fault it ends them: they may wait for an email that is lost.
func (t *traffic) orderWhile(ctx context.Context, fault <-chan error) error {
	ordering, cut := context.WithCancelCause(ctx)
	defer cut(nil)
	limit := t.plan.Model.Workload + t.plan.withinOrStart()
	if t.plan.File.Order != "" {
		limit += time.Duration(t.plan.File.Orders) * t.plan.turn()
	}
	orders := make(chan error, 1)
	t.rec.update(func(r *facts.Record) { r.Began = evidence.Now() })
	go func() { orders <- t.placeAll(ordering) }()
	var err error
	for orders != nil || fault != nil {
		select {
		case failed := <-fault:
			fault, err = nil, cmp.Or(err, failed)
			t.rec.update(func(r *facts.Record) { r.Repaired = evidence.Now() })
			close(t.repaired)
			if failed != nil || t.effect.skipped != nil {
				cut(errCutOff)
			} else if !t.plan.learning() {
				go func() {
					if sleep.For(ordering, limit) && sleep.For(ordering, t.untilHangsShow()) {
						cut(errCutOff)
					}
				}()
			}
		case failed := <-orders:
			if orders, err = nil, cmp.Or(err, failed); fault != nil {
				t.plan.Progress(awaitsFault)
			}
			if context.Cause(ordering) == errCutOff && t.plan.File.Order == "" {
				t.rec.update(func(r *facts.Record) { r.WorkloadFailed, r.CutOff = "", limit })
			}
			if err == nil && t.plan.Model.Delay > 0 {
				err = t.clock.makeDue(ordering)
			}
		}
	}
	return cmp.Or(context.Cause(ctx), err)
}

// untilHangsShow is how much longer the running orders need until each has had within since its last attempt.
func (t *traffic) untilHangsShow() (left time.Duration) {
	if t.effect.silence != nil {
		return 0
	}
	for _, h := range facts.Hangs(t.plan.Model.Read(t.rec.snapshot())) {
		if !h.Hung && !h.Waiting {
			left = max(left, t.plan.File.Within-h.Lasted()+glance)
		}
	}
	return left
}

func (t *traffic) placeAll(ctx context.Context) error {
	if t.plan.File.Order == "" {
		t.customers.runWorkload(ctx)
		return nil
	}
	defer t.rec.noteOrdered()
	return t.placeOrders(ctx)
}

// placeOrders places one after the other. One that takes unusually long goes on beside the next.
func (t *traffic) placeOrders(ctx context.Context) error {
	var open sync.WaitGroup
	defer open.Wait()
	if t.desk != nil {
		<-t.repaired
	}
	placed, ended := t.desk.takeOver(ctx)
	defer ended()
	t.keepOrdersForReturns(placed)
	t.customers.next = max(placed, t.usual) + 1
	for n, failed := placed+1, false; n <= t.usual; n++ {
		if t.plan.File.Address(n) == t.heldBack {
			t.awaitFault(ctx)
			if failed && n == t.plan.Supply.Max && closed(t.repaired) {
				t.customers.next = n // it must not fail like the one before
				break
			}
		}
		if t.customers.awaitReady(ctx, failed); ctx.Err() != nil {
			t.customers.next = n
			break
		}
		failed = false
		t.customers.announce(n)
		done := make(chan record.Order, 1)
		open.Go(func() { done <- t.customers.place(ctx, n) })
		var slow <-chan time.Time
		if !t.plan.learning() {
			slow = time.After(t.plan.turn())
		}
		select {
		case <-slow:
		case o := <-done:
			if o.Hung && t.plan.learning() && ctx.Err() == nil {
				return fmt.Errorf("order %d had not ended after %s, without a fault: %s", n, t.plan.withinOrStart(), o.Failed)
			}
			if failed = o.Failed != ""; failed {
				if t.givesUpOrders() {
					return nil
				}
				sleep.For(ctx, breather)
			}
		}
	}
	return nil
}

// keepOrdersForReturns leaves a number for each of their orders. One usual order must still follow those that are placed.
func (t *traffic) keepOrdersForReturns(placed int) {
	left := t.plan.Supply.Max - len(customersOfSteps(t.plan.File, t.rec.snapshot()))
	t.usual = min(t.usual, max(left, placed+1))
}

// givesUpOrders reports whether the first run has shown that order does not work.
func (t *traffic) givesUpOrders() bool {
	if !t.plan.isFirst() {
		return false
	}
	r := t.rec.snapshot()
	if len(r.Orders) < maxFailedOrders || !r.NothingOrdered() {
		return false
	}
	mayBeStarting := slices.ContainsFunc(t.system.Supervisor.Processes(), func(p *application.Process) bool { return p.Ready == "" })
	if !mayBeStarting || facts.Since(r.Closed, r.Began) >= startGrace {
		return true
	}
	if len(r.Orders) == maxFailedOrders {
		t.plan.Progress(fmt.Sprintf("%sthe first %d orders failed; the application may still be starting. The first: %s", Notice, maxFailedOrders, r.Orders[0].Failed))
	}
	return false
}

// awaitFault returns when the fault has taken effect and has ended, or when it can only be waiting for another email.
func (t *traffic) awaitFault(ctx context.Context) {
	t.plan.Progress(awaitsFault)
	over := func() bool {
		_, touched := (&facts.Record{Rows: t.system.Mail.Ledger()}).Touched()
		return touched || t.effect.witness != "" || t.effect.skipped != nil
	}
	for !closed(t.repaired) {
		if t.arrivals.undisturbed() || !sleep.For(ctx, glance) {
			return
		}
	}
	t.arrivals.await(ctx, t.plan.File.Within, func() bool { return over() || t.arrivals.undisturbed() })
}

// recover places further orders until one has succeeded after the fault. If one fails, lift first takes back the rules
// that the fault has left at the mail server.
func (t *traffic) recover(ctx context.Context, lift func()) {
	file := t.plan.File
	m := t.plan.Model
	if file.Order == "" || t.effect.skipped != nil || t.effect.silence != nil {
		return
	}
	giveUp := time.Now().Add(2*file.Within + t.plan.restartLimit())
	pause := breather
	for n := t.customers.next; ctx.Err() == nil; n++ {
		r := t.rec.snapshot()
		r.Excused = t.effect.excused
		if (n > t.usual && m.TakesOrdersAgain(r)) || t.customers.outOfOrders(n) {
			return
		}
		failing, lasted := m.StillFailing(r)
		if lasted >= file.Within || time.Now().After(giveUp) || !t.customers.answers(ctx) {
			t.rec.update(func(r *facts.Record) { r.NoMoreOrders = "each order failed after it" })
			return
		}
		failed := len(r.Orders) > 0 && r.Orders[len(r.Orders)-1].Failed != ""
		if failed {
			lift()
		}
		if len(failing) > 0 {
			if n == t.plan.Supply.Max { // the last one gets the best chance
				pause = file.Within - lasted
			}
			t.plan.Progress("orders have failed for " + judge.About(lasted) + " after the fault")
			sleep.For(ctx, pause)
			pause = min(2*pause, maxOrderPause)
		}
		t.customers.awaitReady(ctx, failed)
		t.customers.announce(n)
		limited, cancel := context.WithTimeout(ctx, file.Within+t.plan.turn())
		t.customers.place(limited, n)
		cancel()
		t.customers.next = n + 1
		t.rec.noteOrdered()
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
