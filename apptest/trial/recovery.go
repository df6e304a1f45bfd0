package trial

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// With fewer customers, a fault needs all of them.
	minToHoldBack, minToHoldBackFromCancel = 4, 6
	// maxOrderPause limits the time between two orders that fail after the fault.
	maxOrderPause = 2 * time.Second
	awaitsFault   = "waits for the fault to take effect and end"
)

// recovery is the state of the rule for every fault: afterwards a new order must succeed, and its email must arrive.
type recovery struct {
	// usual is the number of orders that are placed in any case. The others are kept for [trial.hitLastEmail].
	usual int
	// heldBack is the address of the last of their customers, who orders after the fault; "" if the fault needs all.
	heldBack string
	repaired chan struct{} // closed when the fault has ended, and the record says so
	// Only the goroutine that places orders uses these.
	next     int   // $N of the first customer who has not ordered
	ready    int64 // when the servers were last awaited
	notReady bool  // they did not respond in time
}

func (t *trial) newRecovery(f *Fault) recovery {
	r := recovery{repaired: make(chan struct{}), usual: t.tester.File.Orders}
	customers, needed := shoppers{t}.Addresses(), minToHoldBack
	if kept := t.customersForLastEmail(f); kept > 0 {
		r.usual = application.Number(customers[len(customers)-kept]) - 1
		customers = customers[:len(customers)-kept]
	}
	r.next = r.usual + 1
	if f.Kind.Field == faults.FieldCancel {
		needed = minToHoldBackFromCancel
	}
	ownSequence := f.watched() || f.schedule != nil || f.floods() || occasions[f.Name] != nil
	if f.Kind.Make != nil && t.tester.File.Order != "" && t.tester.Model.Delay == 0 && !ownSequence && len(customers) >= needed {
		r.heldBack = customers[len(customers)-1]
	}
	return r
}

// awaitFault returns when the fault has taken effect and has ended, or when it can only be waiting for another email.
func (t *trial) awaitFault(ctx context.Context) {
	t.tester.Progress(awaitsFault)
	over := func() bool {
		_, touched := (&facts.Record{Rows: t.rows()}).Touched()
		return touched || t.run.witness != "" || t.run.skipped != nil
	}
	for !closed(t.recovery.repaired) {
		if t.undisturbed() || !sleep.For(ctx, glance) {
			return
		}
	}
	t.await(ctx, t.tester.File.Within, func() bool { return over() || t.undisturbed() })
}

// undisturbed reports whether each order so far has its emails, and nothing is broken or in progress.
func (t *trial) undisturbed() (so bool) {
	m, rows, now := t.tester.Model, t.rows(), evidence.Now()
	unserved := func(o record.Order) bool {
		return m.IsCustomer(o.Email) && (o.To == 0 || o.Failed != "" || m.Served(rows, o.Email) == 0)
	}
	t.update(func(r *facts.Record) { so = len(r.Cancels) == 0 && !slices.ContainsFunc(r.Orders, unserved) })
	return so && !slices.ContainsFunc(rows, ledger.Attempt.Open) && facts.Healthy(t.Events(), now-1, now) > 0
}

// awaitReady waits for the processes that have ready, if an order has just failed or a process has ended since the
// last time. After one timeout it waits no more.
func (t *trial) awaitReady(ctx context.Context, orderFailed bool) {
	ended := slices.ContainsFunc(t.Events(), func(e application.Event) bool {
		gone := e.What == application.Killed || e.What == application.Terminated || strings.HasPrefix(e.What, application.Ended)
		return gone && e.At > t.recovery.ready
	})
	if t.how == pace.Learning || t.recovery.notReady || !ended && !orderFailed {
		return
	}
	limited, cancel := context.WithTimeout(ctx, t.tester.restartLimit())
	defer cancel()
	began := evidence.Now()
	if err := t.AwaitReady(limited); ctx.Err() == nil {
		t.recovery.ready, t.recovery.notReady = began, err != nil
	}
}

// restartLimit is how long a process may take from its end until it is ready.
func (t *Plan) restartLimit() time.Duration {
	return t.Model.Again + cmp.Or(t.File.StartTimeout, time.Minute)
}

// recover places further orders until one has succeeded after the fault. If one fails, lift first takes back the rules
// that the fault has left at the mail server.
func (t *trial) recover(ctx context.Context, lift func()) {
	file, m := t.tester.File, t.tester.Model
	if file.Order == "" || t.run.skipped != nil || t.run.silence != nil {
		return
	}
	giveUp := time.Now().Add(2*file.Within + t.tester.restartLimit())
	for n, pause := t.recovery.next, breather; ctx.Err() == nil; n++ {
		r := t.snapshot()
		r.Excused = t.run.excused
		if (n > t.recovery.usual && m.TakesOrdersAgain(r)) || t.outOfOrders(n) {
			return
		}
		failing, lasted := m.StillFailing(r)
		if lasted >= file.Within || time.Now().After(giveUp) || !t.answers(ctx) {
			t.update(func(r *facts.Record) { r.NoMoreOrders = "each order failed after it" })
			return
		}
		failed := len(r.Orders) > 0 && r.Orders[len(r.Orders)-1].Failed != ""
		if failed {
			lift()
		}
		if len(failing) > 0 {
			if n == t.tester.Supply.Max { // the last one gets the best chance
				pause = file.Within - lasted
			}
			t.tester.Progress("orders have failed for " + judge.About(lasted) + " after the fault")
			sleep.For(ctx, pause)
			pause = min(2*pause, maxOrderPause)
		}
		t.awaitReady(ctx, failed)
		t.announceOrder(n)
		limited, cancel := context.WithTimeout(ctx, file.Within+t.turn())
		t.placeOrder(limited, n)
		cancel()
		t.recovery.next = n + 1
		t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	}
}

// keepsNoTimers reports whether each worker is started again and again, as a cron job is, and no broker can delay an email.
func (t *trial) keepsNoTimers() bool {
	workers := facts.Filter(t.Processes(), func(p *application.Process) bool { return p.Ready == "" })
	longLived := func(p *application.Process) bool {
		return len(facts.Filter(t.Events(), func(e application.Event) bool { return e.Process == p.Name() && e.What == "started" })) < 3
	}
	isBroker := func(service string) bool { return service != application.Postgres && service != application.MySQL }
	return len(workers) > 0 && !slices.ContainsFunc(workers, longLived) && !slices.ContainsFunc(t.tester.File.Services, isBroker)
}
