package trial

import (
	"cmp"
	"context"
	"time"

	"mailproof/apptest/application"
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

// A client may connect several times for one attempt. Such a round ends when the client has paused for roundPause,
// or after maxRoundPauses.
const (
	roundPause     = 400 * time.Millisecond
	maxRoundPauses = 4
)

// longOutage keeps the mail server away for hours on the fake clock.
type longOutage struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	queries   *queries
	clock     *clock
	customers *customers
	injector  *injector
	settler   *settler
}

// run is the whole run of [facts.LongOutage]. One customer orders when it begins, so that the attempts without a
// recipient are those of one order. Others order before it for their reminders, at its end, and after it.
func (l *longOutage) run(ctx context.Context, f *Fault) error {
	m := l.plan.Model
	first := l.plan.File.Address(1)
	o := &record.Outage{Length: cmp.Or(m.Outage, defaultOutage), Required: m.Outage != 0, GaveUpBefore: l.plan.GaveUpBefore}
	l.rec.update(func(r *facts.Record) { r.Began = evidence.Now() })
	if len(m.RemindersWithin(first, o.Length)) > 0 && l.customers.orderNext(ctx) && l.arrivals.await(ctx, m.Within, l.arrivals.undisturbed) {
		o.Reminded = first
	}
	servers := f.Kind.Make(l.injector.site(), faults.Params{ID: f.Name})
	if err := during(ctx, servers, func() error { return l.pass(ctx, o) }); err != nil {
		return cmp.Or(context.Cause(ctx), l.effect.note(f.Kind.Harm, faults.Witness{}, err))
	}
	l.effect.witness = "the mail server and the APIs were away for " + judge.About(o.Length) + " on the fake clock"
	l.rec.update(func(r *facts.Record) { r.LongOutage, r.Repaired = o, evidence.Now() })
	l.customers.orderNext(ctx)
	return l.settler.settle(ctx)
}

// pass lets the time of the outage pass. [pace.Outage] decides how; this is what it sees and does.
func (l *longOutage) pass(ctx context.Context, o *record.Outage) error {
	if !l.customers.orderNext(ctx) {
		return faults.Inapplicable("an order fails while the mail server is away, so no email has to outlast the outage")
	}
	if err := l.queries.readExpect(ctx); err != nil {
		return err
	}
	m := l.plan.Model
	if err := l.clock.step(m.Delay); err != nil {
		return err
	}
	if !l.awaitAttempt(ctx, o, l.plan.withinOrStart()) {
		return faults.Inapplicable("the application made no attempt while the mail server was away")
	}
	p := pace.NewOutage(m, o.Length, m.FaultFreeRuns[0].NoTimers)
	seen := pace.OutageView{Attempted: true}
	for ctx.Err() == nil {
		l.plan.Progress("the mail server is away, " + judge.About(o.Length-p.Passed) + " left on the fake clock")
		seen.Queued = l.arrivals.view().Retries
		next := p.Next(seen)
		if next.Pointless {
			return faults.Inapplicable("its retries wait on a timer of the worker or the broker, which ignores the fake clock")
		}
		if next.End {
			break
		}
		if next.Ahead > 0 {
			if err := l.clock.step(next.Ahead); err != nil {
				return err
			}
		}
		previous := o.Last
		seen.Attempted = l.awaitAttempt(ctx, o, next.Wait)
		seen.Gap = facts.Since(o.Last, previous)
	}
	o.FollowsClock = p.FollowsClock()
	if l.customers.orderNext(ctx) {
		uncounted := *o // that attempt is no retry
		l.awaitAttempt(ctx, &uncounted, p.Dwell)
	}
	return nil
}

// awaitAttempt notes new attempts in o, and gives their sender the time to schedule a retry.
func (l *longOutage) awaitAttempt(ctx context.Context, o *record.Outage, timeout time.Duration) bool {
	failed := func() int { n, _ := l.failedConnections(); return n }
	if !l.arrivals.await(ctx, timeout, func() bool { return failed() > o.Attempts }) {
		return false
	}
	now := evidence.Now()
	l.clock.lookAtPrograms()
	for seen, pauses := 0, 0; seen < failed() && pauses < maxRoundPauses; pauses++ {
		var held time.Duration
		seen, held = l.failedConnections()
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
func (l *longOutage) failedConnections() (n int, held time.Duration) {
	for _, rules := range [][]script.State{l.system.Mail.SMTP.Rules(), l.system.Mail.Resend.Rules()} {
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

// during runs a step once the outage is prepared. It always cleans up, because a failed Prepare may have done a part.
func during(ctx context.Context, outage faults.Outage, step func() error) error {
	err := outage.Prepare(ctx)
	if err == nil {
		err = step()
	}
	cleanupErr := outage.Cleanup(ctx)
	return cmp.Or(err, cleanupErr)
}
