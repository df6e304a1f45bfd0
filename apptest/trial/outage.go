package trial

import (
	"cmp"
	"context"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// defaultOutage is the length if the file sets none. A loss in it is only a note.
const defaultOutage = 4 * time.Hour

// runOutage is the whole run of [facts.LongOutage]. One customer orders when it begins, so that the attempts without a
// recipient are those of one order. Others order before it for their reminders, at its end, and after it.
func (t *trial) runOutage(ctx context.Context, f *Fault) error {
	m, first := t.tester.Model, t.tester.File.Address(1)
	o := &record.Outage{Length: cmp.Or(m.Outage, defaultOutage), Required: m.Outage != 0, GaveUpBefore: t.tester.GaveUpBefore}
	t.update(func(r *facts.Record) { r.Began = evidence.Now() })
	if len(m.RemindersWithin(first, o.Length)) > 0 && t.orderNext(ctx) && t.await(ctx, m.Within, t.undisturbed) {
		o.Reminded = first
	}
	servers := f.Kind.Make(t.site(), faults.Params{ID: f.Name})
	if err := during(ctx, servers, func() error { return t.passOutage(ctx, o) }); err != nil {
		return cmp.Or(context.Cause(ctx), t.run.note(f.Kind.Harm, faults.Witness{}, err))
	}
	t.run.witness = "the mail server and the APIs were away for " + judge.About(o.Length) + " on the fake clock"
	t.update(func(r *facts.Record) { r.LongOutage, r.Repaired = o, evidence.Now() })
	t.orderNext(ctx)
	return t.settle(ctx)
}

// during runs a step once the outage is prepared. It always cleans up, because a failed Prepare may have done a part.
func during(ctx context.Context, outage faults.Outage, step func() error) error {
	err := outage.Prepare(ctx)
	if err == nil {
		err = step()
	}
	cleanupErr := outage.Cleanup(ctx)
	return cmp.Or(err, cleanupErr)
}

// orderNext places orders until one is owed an email, or runs the workload once. It reports whether that succeeded.
func (t *trial) orderNext(ctx context.Context) bool {
	r := t.snapshot()
	ctx, cancel := context.WithTimeout(ctx, t.tester.Model.Workload+t.tester.withinOrStart())
	defer cancel()
	if t.tester.File.Order == "" {
		return r.Ordered == 0 && t.place(ctx) == nil && t.snapshot().WorkloadFailed == ""
	}
	defer t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	// The steps might pass over the time for its email, and an order on the real clock would be hours old at once.
	tooLate := len(r.Steps) > 0 && (t.tester.Model.Delay > 0 || t.tester.OrdersLackClock)
	for n := len(r.Orders) + 1; !tooLate && !t.outOfOrders(n); n++ {
		if o := t.placeOrder(ctx, n); t.tester.Model.IsCustomer(o.Email) || len(shoppers{t}.Addresses()) == 0 {
			return o.Failed == ""
		}
	}
	return false
}

// passOutage lets the time of the outage pass. [pace.Outage] decides how; this is what it sees and does.
func (t *trial) passOutage(ctx context.Context, o *record.Outage) error {
	if !t.orderNext(ctx) {
		return faults.Inapplicable("an order fails while the mail server is away, so no email has to outlast the outage")
	}
	if err := t.readExpect(ctx); err != nil {
		return err
	}
	m := t.tester.Model
	if err := t.step(m.Delay); err != nil {
		return err
	}
	if !t.awaitAttempt(ctx, o, t.tester.withinOrStart()) {
		return faults.Inapplicable("the application made no attempt while the mail server was away")
	}
	p, seen := pace.NewOutage(m, o.Length, m.FaultFreeRuns[0].NoTimers), pace.OutageView{Attempted: true}
	for ctx.Err() == nil {
		t.tester.Progress("the mail server is away, " + judge.About(o.Length-p.Passed) + " left on the fake clock")
		seen.Queued = t.view().Retries
		next := p.Next(seen)
		if next.Pointless {
			return faults.Inapplicable("its retries wait on a timer of the worker or the broker, which ignores the fake clock")
		}
		if next.End {
			break
		}
		if next.Ahead > 0 {
			if err := t.step(next.Ahead); err != nil {
				return err
			}
		}
		previous := o.Last
		seen.Attempted = t.awaitAttempt(ctx, o, next.Wait)
		seen.Gap = facts.Since(o.Last, previous)
	}
	o.FollowsClock = p.FollowsClock()
	if t.orderNext(ctx) {
		uncounted := *o // that attempt is no retry
		t.awaitAttempt(ctx, &uncounted, p.Dwell)
	}
	return nil
}

// A client may connect several times for one attempt. Such a round ends when the client has paused for roundPause,
// or after maxRoundPauses.
const (
	roundPause     = 400 * time.Millisecond
	maxRoundPauses = 4
)

// awaitAttempt notes new attempts in o, and gives their sender the time to schedule a retry.
func (t *trial) awaitAttempt(ctx context.Context, o *record.Outage, timeout time.Duration) bool {
	failed := func() int { n, _ := t.failedConnections(); return n }
	if !t.await(ctx, timeout, func() bool { return failed() > o.Attempts }) {
		return false
	}
	now := evidence.Now()
	t.lookAtPrograms()
	for seen, pauses := 0, 0; seen < failed() && pauses < maxRoundPauses; pauses++ {
		var held time.Duration
		seen, held = t.failedConnections()
		sleep.For(ctx, held+roundPause)
	}
	o.Rounds++
	o.Attempts = failed()
	o.MaxDelay = max(o.MaxDelay, facts.Since(now, cmp.Or(o.Last, now)))
	o.First, o.Last = cmp.Or(o.First, now), now
	return true
}

// failedConnections counts the connections and requests that have met the outage. The first rule of each server holds
// the first few for a moment before they fail; held is that time if it may apply to the latest.
func (t *trial) failedConnections() (n int, held time.Duration) {
	for _, rules := range [][]script.State{t.SMTP.Rules(), t.Resend.Rules()} {
		delay, failed := rules[0], 0
		for _, rule := range rules[1:] {
			failed += rule.Injected
		}
		if failed > 0 && failed <= delay.Injected {
			held = delay.Action.For.D()
		}
		n += failed
	}
	return n, held
}
