package wiring

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/watch/lanelate"
	"mailproof/system/watch/outage"
	"mailproof/system/watch/readerwatch"
)

// Task is background work. It runs until its context ends, and its error ends the process.
type Task struct {
	name string
	run  func(context.Context) error // nil: it is turned off
}

// Fallible is a task that can end the process.
func Fallible(name string, run func(context.Context) error) Task { return Task{name, run} }

// Loop is a task that handles its own errors.
func Loop(name string, run func(context.Context)) Task {
	return Task{name, func(ctx context.Context) error {
		run(ctx)
		return nil
	}}
}

// Every is a task of [Process.Rounds].
func (p Process) Every(name string, interval time.Duration, round func(context.Context) error) Task {
	return Loop(name, func(ctx context.Context) { p.Rounds(ctx, name, interval, round) })
}

// If turns the task off unless isOn.
func (t Task) If(isOn bool) Task {
	if !isOn {
		t.run = nil
	}
	return t
}

// Start runs the tasks in g.
func Start(ctx context.Context, g *errgroup.Group, tasks ...Task) {
	for _, t := range tasks {
		if t.run == nil {
			continue
		}
		g.Go(func() error {
			if err := t.run(ctx); err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
			return nil
		})
	}
}

// Reporters are the tasks of both programs that also run while the database is not prepared.
func (p Process) Reporters() []Task {
	return []Task{
		Loop("alerts", func(ctx context.Context) { p.Alerts.Run(ctx, p.Pool) }),
		Sampler("gauges", p.sampleEmails),
	}
}

// Parts is what [Process.Tasks] need beside the process.
type Parts struct {
	Accounts            *accounts.Accounts
	Outages             *outage.Watch
	Purger              retention.Purger
	PurgeEvery          time.Duration
	FinishCancellations func(context.Context) error
	FinishEvery         time.Duration
}

// Tasks are those of both programs that need the prepared database.
func (p Process) Tasks(parts Parts) []Task {
	lateLanes := lanelate.Watch{
		LongestWaits: lanelate.Postgres{DB: p.Pool}.LongestWaits, Incident: p.Budget.SharedIncident, Raise: p.Alerts.Raise, Metrics: p.Metrics, Log: p.Log,
	}
	return []Task{
		Loop("budget", func(ctx context.Context) { p.Budget.Run(ctx, p.Alerts, p.Metrics) }),
		Loop("accounts", parts.Accounts.Run),
		Loop("late lanes", lateLanes.Run),
		Loop("outages", func(ctx context.Context) { parts.Outages.Run(ctx, p.Alerts.Raise) }),
		Loop("log reader", p.watchLogReader),
		p.Every("purge", parts.PurgeEvery, parts.Purger.Round),
		p.Every("failed cancellations", parts.FinishEvery, parts.FinishCancellations),
	}
}

// watchLogReader exports the health of the reader of Postfix's log, and raises the alerts that depend on the reader.
func (p Process) watchLogReader(ctx context.Context) {
	watch := readerwatch.Watch{
		DB: p.Pool, Store: p.Store, Raise: p.Alerts.Raise, Gauges: readerwatch.NewGauges(p.Metrics.Registry), Timeout: p.StatementTimeout,
	}
	// The first round comes at once, because an alert may have become due while no process ran.
	if err := watch.Round(ctx); err != nil && ctx.Err() == nil {
		p.Failed(ctx, "log reader", err)
	}
	p.Rounds(ctx, "log reader", readerwatch.Interval, watch.Round)
}
