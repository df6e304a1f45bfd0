package trial

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
)

// The exit status of a shell that cannot run a command, or does not find it.
const notExecutable, notFound = 126, 127

// customers runs the commands of the customers: order, cancel and workload. It is the [faults.Customers] of a trial.
type customers struct {
	plan   *Plan
	system *application.System
	rec    *recorder

	// getClock is true if order runs on the fake clock. In a long outage an order would otherwise be hours old at once.
	getClock bool

	// Only the goroutine that places orders uses these.
	next     int   // $N of the first customer who has not ordered
	ready    int64 // when the servers were last awaited
	notReady bool  // they did not respond in time
}

func (c *customers) place(ctx context.Context, n int) record.Order {
	if c.plan.learning() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.plan.withinOrStart())
		defer cancel()
	}
	o := record.Order{Email: c.plan.File.Address(n), From: evidence.Now()}
	at := 0
	c.rec.update(func(r *facts.Record) { at, r.Orders = len(r.Orders), append(r.Orders, o) })
	variables := c.plan.File.CustomerVariables(n)
	if c.getClock {
		maps.Copy(variables, c.plan.File.Extra)
	}
	o = c.runOrder(ctx, o, variables)
	c.rec.update(func(r *facts.Record) { r.Orders[at] = o })
	return o
}

func (c *customers) placeAgain(ctx context.Context, again record.Repeat) {
	ctx, cancel := context.WithTimeout(ctx, c.plan.File.Within+c.plan.turn())
	defer cancel()
	variables := c.plan.File.CustomerVariables(application.Number(again.Email))
	if again.InPlaceOf != "" {
		variables["N"] = strconv.Itoa(application.Number(again.InPlaceOf))
	}
	again.From = evidence.Now()
	again.Order = c.runOrder(ctx, again.Order, variables)
	c.rec.update(func(r *facts.Record) { r.Repeats = append(r.Repeats, again) })
}

// runOrder runs the command, and adds to o how it ended.
func (c *customers) runOrder(ctx context.Context, o record.Order, variables map[string]string) record.Order {
	end, err := c.system.Shell.RunWith(ctx, "order", c.plan.File.Order, variables)
	switch o.To = evidence.Now(); {
	case err != nil:
		o.Failed, o.Hung = strings.TrimSpace(err.Error()+"\n"+end.Said), ctx.Err() != nil
	case end.Status != 0:
		o.Failed = cmp.Or(end.Said, "failed")
	}
	return o
}

// orderNext places orders until one is owed an email, or runs the workload once. It reports whether that succeeded.
func (c *customers) orderNext(ctx context.Context) bool {
	r := c.rec.snapshot()
	ctx, cancel := context.WithTimeout(ctx, c.plan.Model.Workload+c.plan.withinOrStart())
	defer cancel()
	if c.plan.File.Order == "" {
		if r.Ordered != 0 {
			return false
		}
		c.runWorkload(ctx)
		return c.rec.snapshot().WorkloadFailed == ""
	}
	defer c.rec.noteOrdered()
	// The steps might pass over the time for its email, and an order on the real clock would be hours old at once.
	tooLate := len(r.Steps) > 0 && (c.plan.Model.Delay > 0 || c.plan.OrdersLackClock)
	for n := len(r.Orders) + 1; !tooLate && !c.outOfOrders(n); n++ {
		if o := c.place(ctx, n); c.plan.Model.IsCustomer(o.Email) || len(c.plan.addresses()) == 0 {
			return o.Failed == ""
		}
	}
	return false
}

// runWorkload notes in the record if the command fails.
func (c *customers) runWorkload(ctx context.Context) {
	defer c.rec.noteOrdered()
	c.plan.Progress("workload runs")
	if err := c.system.Shell.Run(ctx, "workload", c.plan.File.Workload); err != nil {
		c.rec.update(func(r *facts.Record) { r.WorkloadFailed = err.Error() })
	}
}

func (c *customers) announce(n int) {
	c.plan.Progress(fmt.Sprintf("order %d of %d", n, max(n, c.plan.File.Orders)))
}

// outOfOrders reports whether the n-th order is beyond the supply, and if so notes why.
func (c *customers) outOfOrders(n int) bool {
	if n <= c.plan.Supply.Max {
		return false
	}
	c.rec.update(func(r *facts.Record) { r.NoMoreOrders = c.plan.Supply.Why })
	return true
}

// answers is false once two commands have hung: each further one would cost within.
func (c *customers) answers(ctx context.Context) (so bool) {
	c.rec.update(func(r *facts.Record) { so = r.Hung() < 2 })
	return so && ctx.Err() == nil
}

// awaitReady waits for the processes that have ready, if an order has just failed or a process has ended since the
// last time. After one timeout it waits no more.
func (c *customers) awaitReady(ctx context.Context, orderFailed bool) {
	ended := slices.ContainsFunc(c.system.Supervisor.Events(), func(e application.Event) bool {
		gone := e.What == application.Killed || e.What == application.Terminated || strings.HasPrefix(e.What, application.Ended)
		return gone && e.At > c.ready
	})
	mayBeDown := ended || orderFailed
	if c.plan.learning() || c.notReady || !mayBeDown {
		return
	}
	limited, cancel := context.WithTimeout(ctx, c.plan.restartLimit())
	defer cancel()
	began := evidence.Now()
	if err := c.system.Supervisor.AwaitReady(limited); ctx.Err() == nil {
		c.ready = began
		c.notReady = err != nil
	}
}

func (c *customers) Addresses() []string { return c.plan.addresses() }

func (c *customers) Order(address string) (ended, succeeded bool) {
	c.rec.update(func(r *facts.Record) {
		if i := slices.IndexFunc(r.Orders, func(o record.Order) bool { return o.Email == address }); i >= 0 {
			ended = r.Orders[i].To != 0
			succeeded = ended && r.Orders[i].Failed == ""
		}
	})
	return ended, succeeded
}

func (c *customers) Served(address string) bool {
	return c.plan.Model.Served(c.system.Mail.Ledger(), address) != 0
}

func (c *customers) Cancel(ctx context.Context, address, step string) {
	n, at := application.Number(address), 0
	limited, stop := context.WithTimeout(ctx, c.plan.File.Within)
	defer stop()
	own := record.Cancel{Email: address, Step: step, From: evidence.Now()}
	c.rec.update(func(r *facts.Record) { at, r.Cancels = len(r.Cancels), append(r.Cancels, own) })
	end, err := c.system.Shell.RunWith(limited, "cancel", c.plan.File.Cancel, c.plan.File.CustomerVariables(n))
	switch own.To = evidence.Now(); {
	case err != nil:
		own.Failed, own.Broken = strings.TrimSpace(err.Error()+"\n"+end.Said), true
	case end.Status != 0:
		own.Failed, own.Broken = cmp.Or(strings.TrimSpace(end.Said), "failed"), end.Status == notExecutable || end.Status == notFound
	}
	c.rec.update(func(r *facts.Record) { r.Cancels[at] = own })
}

func (c *customers) InGrace(address string) bool {
	var own record.Cancel
	c.rec.update(func(r *facts.Record) { own, _ = r.CancelOf(address) })
	return facts.Acknowledged(own) && facts.Healthy(c.system.Supervisor.Events(), own.To, evidence.Now()) <= c.Grace()
}

func (c *customers) Grace() time.Duration { return c.plan.File.Grace }
