package apptest

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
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

// If the file sets no outage, all emails must survive requiredOutage, and a loss in defaultOutage is a note.
const (
	requiredOutage = time.Hour
	defaultOutage  = 4 * time.Hour
)

// tryRequiredOutage follows the run of [defaultOutage], whose steps are too coarse to show when the application gives
// up. It returns the run of [requiredOutage] if that loses an email, and otherwise the first one.
func (t *tester) tryRequiredOutage(ctx context.Context, f *Fault, first *facts.Record) (*facts.Record, error) {
	if first.LongOutage == nil || first.LongOutage.Required {
		return first, nil
	}
	seen := t.model.Read(first)
	missing := len(seen.Missing())+len(seen.MissedReminders()) > 0
	skippedRetries := first.LongOutage.Rounds > pace.NoteRetries
	if !missing && !skippedRetries {
		return first, nil
	}
	t.Progress("runs again, with an outage of " + judge.About(requiredOutage))
	strict := *t
	strict.model = t.model.WithOutage(requiredOutage)
	strict.gaveUpBefore = judge.GaveUpInOutage(t.model, first)
	run := func() (*facts.Record, error) { return strict.runAroundClash(ctx, f, pace.Hurried) }
	return t.runAgain(f, first, run, func(second *facts.Record) *facts.Record {
		if judge.GaveUpInOutage(t.model, second) {
			return second
		}
		return first
	})
}

// runAroundClash runs [facts.LongOutage]. No other run gives libfaketime to order, so none has shown whether the two
// work together. After a clash the run begins again, and customers order only while both clocks agree.
func (t *tester) runAroundClash(ctx context.Context, f *Fault, how pace.Manner) (*facts.Record, error) {
	run := func(ctx context.Context) (*facts.Record, error) { return t.runInSupply(ctx, f, how) }
	r, err := unlessClash(ctx, filepath.Join(t.Dir, f.folder()), run)
	if !errors.Is(err, errClash) {
		return r, err
	}
	t.ordersLackClock = true
	r, err = run(ctx)
	if err != nil {
		return nil, err
	}
	r.NoMoreOrders = errClash.Error()
	r.Notes = append(r.Notes, "In a first run, libfaketime clashed with another library. "+
		"The fault was run again without libfaketime for order, so nobody ordered after the clock had been moved.")
	return r, nil
}

// runOutage is the whole run of [facts.LongOutage]. One customer orders when it begins, so that the attempts without a
// recipient are those of one order. Others order before it for their reminders, at its end, and after it.
func (t *trial) runOutage(ctx context.Context, f *Fault) error {
	m, first := t.tester.model, t.tester.File.Address(1)
	o := &record.Outage{Length: cmp.Or(m.Outage, defaultOutage), Required: m.Outage != 0, GaveUpBefore: t.tester.gaveUpBefore}
	t.update(func(r *facts.Record) { r.Began = evidence.Now() })
	if len(m.RemindersWithin(first, o.Length)) > 0 && t.orderNext(ctx) && t.await(ctx, m.Within, t.undisturbed) {
		o.Reminded = first
	}
	servers := f.kind.Make(t.site(), faults.Params{ID: f.Name})
	if err := during(ctx, servers, func() error { return t.passOutage(ctx, o) }); err != nil {
		return cmp.Or(context.Cause(ctx), t.run.note(f.kind.Harm, faults.Witness{}, err))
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
	ctx, cancel := context.WithTimeout(ctx, t.tester.workload+t.tester.withinOrStart())
	defer cancel()
	if t.tester.File.Order == "" {
		return r.Ordered == 0 && t.place(ctx) == nil && t.snapshot().WorkloadFailed == ""
	}
	defer t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	// The steps might pass over the time for its email, and an order on the real clock would be hours old at once.
	tooLate := len(r.Steps) > 0 && (t.tester.model.Delay > 0 || t.tester.ordersLackClock)
	for n := len(r.Orders) + 1; !tooLate && !t.outOfOrders(n); n++ {
		if o := t.placeOrder(ctx, n); t.tester.model.IsCustomer(o.Email) || len(shoppers{t}.Addresses()) == 0 {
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
	m := t.tester.model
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
