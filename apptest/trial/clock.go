package trial

import (
	"context"
	"maps"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// clock moves the application's clock, and notes each step in the record.
type clock struct {
	plan     *Plan
	system   *application.System
	rec      *recorder
	arrivals *arrivals
	queries  *queries

	wakeups uint64 // of the processes, at the last step
}

// step moves the application's clock.
func (c *clock) step(ahead time.Duration) error {
	if len(c.rec.snapshot().Followers) == 0 { // a cron job may not have run at the last look
		c.lookAtPrograms()
	}
	ahead = ahead.Truncate(time.Second)
	c.wakeups = c.system.Supervisor.Wakeups()
	c.rec.update(func(r *facts.Record) { r.Steps = append(r.Steps, record.Step{At: evidence.Now(), Ahead: ahead}) })
	return c.plan.Machine.Clock.Set(ahead)
}

func (c *clock) lookAtPrograms() {
	if c.plan.Learned.Clock {
		found := c.plan.Machine.Clock.Followers(c.system.Supervisor)
		c.rec.update(func(r *facts.Record) { maps.Copy(r.Followers, found) })
	}
}

// makeDue moves the clock for an application that sends nothing before that: the fault waits for its emails.
func (c *clock) makeDue(ctx context.Context) error {
	if !sleep.For(ctx, c.plan.File.Quiet) || slices.ContainsFunc(c.rec.snapshot().Rows, func(a ledger.Attempt) bool { return c.plan.Model.IsCustomer(facts.RecipientOf(a)) }) {
		return nil
	}
	if err := c.queries.readExpect(ctx); err != nil {
		return err
	}
	return c.step(c.plan.Model.Delay)
}

// passDelay makes the latest orders due, in an application that sends only when its clock is moved.
func (c *clock) passDelay(ctx context.Context) error {
	if c.plan.Model.Delay == 0 || !sleep.For(ctx, c.plan.File.Quiet) {
		return nil
	}
	if err := c.queries.readExpect(ctx); err != nil {
		return err
	}
	return c.step(c.arrivals.view().Ahead + c.plan.Model.Delay)
}
