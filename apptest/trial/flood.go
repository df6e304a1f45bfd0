package trial

import (
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/usage"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

const (
	// mostTimed limits the orders before the flood, and those behind it.
	mostTimed = 20
	// mostBulk is the number of emails at which the run ends.
	mostBulk = 20_000
	// spacing is the longest pause between two orders. It keeps their emails from waiting for each other.
	spacing = 3 * faults.FloodDelay
	// filling is how long the orders wait for the end of the command flood, once its emails come.
	filling = 10 * time.Second
	// patience times allow.p95 is how long an email is awaited behind the flood.
	patience = 3
)

// flood times orders before and behind the bulk emails of the command flood.
type flood struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	customers *customers
}

// run times some orders, starts the bulk emails, and times as many again. It does not wait for the
// bulk emails: they end with the run.
func (fl *flood) run(ctx context.Context, armed <-chan error) error {
	if err := <-armed; err != nil || fl.effect.skipped != nil {
		return err
	}
	if fl.plan.Model.Delay > 0 {
		fl.effect.skipped = faults.Inapplicable("the application sends only when its clock is moved, so its emails cannot be timed")
		return nil
	}
	file := fl.plan.File
	each := min(fl.plan.File.Orders/2, mostTimed)
	fl.rec.update(func(r *facts.Record) { r.Began, r.Flood = evidence.Now(), new(record.Flood) })
	defer fl.rec.update(func(r *facts.Record) { r.Ordered, r.Repaired = evidence.Now(), evidence.Now() })
	if !fl.timeOrders(ctx, 1, each, file.Within) {
		return context.Cause(ctx)
	}
	flood := record.Flood{From: evidence.Now()}
	defer fl.rec.update(func(r *facts.Record) { r.Flood = &flood })
	bulkSince := func(from int64) bool {
		return slices.ContainsFunc(fl.system.Mail.Ledger(), func(a ledger.Attempt) bool { return a.From > from && fl.plan.Model.Bulk(a) })
	}
	fl.plan.Progress("flood runs")
	running, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	var failed string
	go func() {
		defer close(ended)
		if err := fl.system.Shell.Run(running, "flood", file.Flood); err != nil && running.Err() == nil {
			failed = strings.TrimSpace(err.Error())
		}
	}()
	defer func() { stop(); <-ended; flood.Failed = failed }()
	if !fl.arrivals.await(ctx, file.Within, func() bool { return bulkSince(flood.From) || closed(ended) && failed != "" }) {
		return context.Cause(ctx)
	}
	if fl.arrivals.await(ctx, filling, func() bool { return closed(ended) }) && failed != "" {
		return nil
	}
	var cpu usage.Meter
	cpu.Read()
	arrived := fl.timeOrders(ctx, each+1, 2*each, patience*file.Allow.MostP95())
	flood.FreeCPU = cpu.Read().Free
	if last := evidence.Now(); arrived { // one more bulk email shows that the flood was still waiting
		fl.arrivals.await(ctx, file.Quiet, func() bool { return bulkSince(last) })
	}
	return context.Cause(ctx)
}

// timeOrders places some orders, and reports whether their emails have arrived within limit after the last one.
func (fl *flood) timeOrders(ctx context.Context, first, last int, limit time.Duration) bool {
	var awaited []string
	arrived := func() bool {
		rows := fl.system.Mail.Ledger()
		awaited = slices.DeleteFunc(awaited, func(address string) bool { return fl.plan.Model.Served(rows, address) != 0 })
		return len(awaited) == 0
	}
	for n := first; n <= last && ctx.Err() == nil && !fl.arrivals.flooded(); n++ {
		limited, stop := context.WithTimeout(ctx, limit)
		o := fl.customers.place(limited, n)
		if stop(); o.Hung {
			return false
		}
		if fl.plan.Model.Timed(o) {
			awaited = append(awaited, o.Email)
		}
		fl.arrivals.await(ctx, spacing, arrived)
	}
	return fl.arrivals.await(ctx, limit, arrived)
}
