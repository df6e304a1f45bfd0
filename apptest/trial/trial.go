// Package trial runs an application once, on a fresh system, and returns the record of what it saw. It decides no
// verdict, and repeats no run.
//
// [Run] starts the system and closes the record. In between, a [trial] goes through its phases. Each phase is a type in
// a file of its own, whose fields are the tools that it uses.
package trial

import (
	"context"
	"sync"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/joblog"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
)

// trial puts the phases of one run in their order.
type trial struct {
	fault  *Fault
	plan   *Plan
	system *application.System

	// The tools, each of which uses only those before it.
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	queries   *queries
	clock     *clock
	customers *customers
	opener    *opener
	injector  *injector

	// The phases that others use too.
	repeater *repeater
	settler  *settler
	controls *controls
}

// newTrial is for a system that logs to dir. jobs may be nil.
func newTrial(plan *Plan, f *Fault, system *application.System, dir string, jobs *joblog.Log) *trial {
	t := &trial{fault: f, plan: plan, system: system, effect: new(effect)}
	t.rec = &recorder{system: system, jobs: jobs, record: facts.Record{
		Format: record.Format, Fault: f.Name, Text: f.Text, Kills: f.Kills(), Copies: f.Kind.Copies, IfLost: f.Kind.Advice.Lost, IfAvoidable: f.Kind.Advice.Avoidable,
		Backoff: plan.Backoff, Schedule: f.schedule, Contents: map[int64]record.Content{}, Followers: map[string]bool{},
	}}
	inOutage := f.Name == facts.LongOutage
	t.arrivals = &arrivals{plan: t.plan, system: t.system, rec: t.rec, effect: t.effect}
	t.queries = &queries{plan: t.plan, system: t.system, rec: t.rec}
	t.clock = &clock{plan: t.plan, system: t.system, rec: t.rec, arrivals: t.arrivals, queries: t.queries}
	t.customers = &customers{plan: t.plan, system: t.system, rec: t.rec, getClock: inOutage && !plan.OrdersLackClock}
	t.opener = &opener{plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, dir: dir, off: plan.File.Open == "" || inOutage}
	t.injector = &injector{plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, arrivals: t.arrivals, customers: t.customers}
	t.repeater = &repeater{
		plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, arrivals: t.arrivals, queries: t.queries,
		clock: t.clock, customers: t.customers, opener: t.opener,
	}
	t.settler = &settler{
		plan: t.plan, system: t.system, rec: t.rec, arrivals: t.arrivals, queries: t.queries, clock: t.clock, opener: t.opener,
	}
	t.controls = &controls{
		plan: t.plan, system: t.system, rec: t.rec, arrivals: t.arrivals, queries: t.queries,
		clock: t.clock, customers: t.customers, opener: t.opener, settler: t.settler,
	}
	return t
}

// work injects the fault, places the orders, and waits for the emails.
func (t *trial) work(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	f := t.fault
	if f.Name == facts.LongOutage {
		outage := longOutage{
			plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, arrivals: t.arrivals, queries: t.queries,
			clock: t.clock, customers: t.customers, injector: t.injector, settler: t.settler,
		}
		return outage.run(ctx, f)
	}
	usual, heldBack := t.plan.reserve(f, len(t.system.Proxies.Services()))
	t.arrivals.heldBack = heldBack
	t.customers.next = usual + 1
	ended := make(chan error, 1)
	remove, err := t.injector.inject(ctx, f, ended)
	if err != nil {
		return err
	}
	remove = sync.OnceFunc(remove)
	defer remove()
	if f.Alone > 0 {
		return t.controls.orderAlone(ctx, f)
	}
	if f.floods() {
		bulk := flood{
			plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, arrivals: t.arrivals, customers: t.customers,
		}
		return bulk.run(ctx, ended)
	}
	orders := &traffic{
		plan: t.plan, system: t.system, rec: t.rec, effect: t.effect, arrivals: t.arrivals, clock: t.clock, customers: t.customers,
		desk: t.injector.desk, usual: usual, heldBack: heldBack, repaired: make(chan struct{}),
	}
	if err := t.order(ctx, orders, ended, remove); err != nil {
		return err
	}
	return t.await(ctx)
}

// order returns when the fault has ended, and no customer will order any more. lift takes back what is left of the fault.
func (t *trial) order(ctx context.Context, orders *traffic, ended <-chan error, lift func()) error {
	f := t.fault
	var err error
	if occasions[f.Name] != nil {
		err = t.repeater.orderTwice(ctx, f, ended)
	} else {
		err = orders.orderWhile(ctx, ended)
	}
	if err != nil || f.Kind.Make == nil {
		return err
	}
	orders.recover(ctx, lift)
	if occasions[f.Name] != nil {
		return context.Cause(ctx)
	}
	endDeferralLater(ctx, t.effect.deferred, t.rec, t.arrivals, lift)
	return t.followUp(ctx)
}

// followUp places the orders that show what the fault has left behind. Each phase does nothing after most faults.
func (t *trial) followUp(ctx context.Context) error {
	if err := t.repeater.retryFailed(ctx); err != nil {
		return err
	}
	returning := returns{
		plan: t.plan, rec: t.rec, effect: t.effect, arrivals: t.arrivals, queries: t.queries, customers: t.customers,
	}
	if err := returning.run(ctx); err != nil {
		return err
	}
	last := lastEmail{
		plan: t.plan, rec: t.rec, effect: t.effect, arrivals: t.arrivals,
		customers: t.customers, opener: t.opener, injector: t.injector, repeater: t.repeater,
	}
	if err := last.run(ctx, t.fault); err != nil {
		return err
	}
	probe := retryProbe{
		plan: t.plan, rec: t.rec, effect: t.effect, arrivals: t.arrivals, customers: t.customers, injector: t.injector,
	}
	if err := probe.run(ctx); err != nil {
		return err
	}
	dead := deadAddresses{
		plan: t.plan, rec: t.rec, effect: t.effect, arrivals: t.arrivals,
		customers: t.customers, injector: t.injector, jobs: t.rec.jobs,
	}
	if err := dead.run(ctx, t.fault); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// await returns when nothing more is to be expected of the orders.
func (t *trial) await(ctx context.Context) error {
	if t.effect.skipped != nil { // the run goes on only for an email that is already overdue
		r := t.rec.snapshot()
		r.Skipped = t.effect.skipped.Error()
		if judge.Awaited(t.plan.Model, r) == 0 {
			return nil
		}
	}
	switch {
	case t.plan.learning() && t.rec.snapshot().NothingOrdered():
		return nil
	case t.fault.CountsCustomers:
		return t.controls.awaitLastCustomer(ctx)
	case len(t.fault.Probes) > 0:
		return t.controls.probeLifetimes(ctx, t.fault.Probes)
	}
	return t.settler.settle(ctx)
}
