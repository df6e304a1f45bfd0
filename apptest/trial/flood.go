package trial

import (
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/usage"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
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

// flood times some orders, starts the bulk emails, and times as many again. It does not wait for the
// bulk emails: they end with the run.
func (t *trial) flood(ctx context.Context, armed <-chan error) error {
	if err := <-armed; err != nil || t.run.skipped != nil {
		return err
	}
	if t.tester.Model.Delay > 0 {
		t.run.skipped = faults.Inapplicable("the application sends only when its clock is moved, so its emails cannot be timed")
		return nil
	}
	file, each := t.tester.File, min(t.tester.File.Orders/2, mostTimed)
	t.update(func(r *facts.Record) { r.Began, r.Flood = evidence.Now(), new(record.Flood) })
	defer t.update(func(r *facts.Record) { r.Ordered, r.Repaired = evidence.Now(), evidence.Now() })
	if !t.timeOrders(ctx, 1, each, file.Within) {
		return context.Cause(ctx)
	}
	flood := record.Flood{From: evidence.Now()}
	defer t.update(func(r *facts.Record) { r.Flood = &flood })
	bulkSince := func(from int64) bool {
		return slices.ContainsFunc(t.rows(), func(a ledger.Attempt) bool { return a.From > from && t.tester.Model.Bulk(a) })
	}
	t.tester.Progress("flood runs")
	running, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	var failed string
	go func() {
		defer close(ended)
		if err := t.Run(running, "flood", file.Flood); err != nil && running.Err() == nil {
			failed = strings.TrimSpace(err.Error())
		}
	}()
	defer func() { stop(); <-ended; flood.Failed = failed }()
	if !t.await(ctx, file.Within, func() bool { return bulkSince(flood.From) || closed(ended) && failed != "" }) {
		return context.Cause(ctx)
	}
	if t.await(ctx, filling, func() bool { return closed(ended) }) && failed != "" {
		return nil
	}
	var cpu usage.Meter
	cpu.Read()
	arrived := t.timeOrders(ctx, each+1, 2*each, patience*file.Allow.MostP95())
	flood.FreeCPU = cpu.Read().Free
	if last := evidence.Now(); arrived { // one more bulk email shows that the flood was still waiting
		t.await(ctx, file.Quiet, func() bool { return bulkSince(last) })
	}
	return context.Cause(ctx)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// timeOrders places some orders, and reports whether their emails have arrived within limit after the last one.
func (t *trial) timeOrders(ctx context.Context, first, last int, limit time.Duration) bool {
	var awaited []string
	arrived := func() bool {
		rows := t.rows()
		awaited = slices.DeleteFunc(awaited, func(address string) bool { return t.tester.Model.Served(rows, address) != 0 })
		return len(awaited) == 0
	}
	for n := first; n <= last && ctx.Err() == nil && !t.flooded(); n++ {
		limited, stop := context.WithTimeout(ctx, limit)
		o := t.placeOrder(limited, n)
		if stop(); o.Hung {
			return false
		}
		if t.tester.Model.Timed(o) {
			awaited = append(awaited, o.Email)
		}
		t.await(ctx, spacing, arrived)
	}
	return t.await(ctx, limit, arrived)
}

// await reports whether something has become so in time.
func (t *trial) await(ctx context.Context, limit time.Duration, so func() bool) bool {
	for end := time.Now().Add(limit); !so(); {
		if time.Now().After(end) || t.flooded() || !sleep.For(ctx, glance) {
			return false
		}
	}
	return true
}

func (t *trial) flooded() bool { return t.SMTP.Totals().Stored+t.Resend.Totals().Stored >= mostBulk }
