package wiring

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// Process is what the shared parts need of one notifyd or monolithd.
type Process struct {
	Settings
	Delivery delivery.Config
	Pool     *pgxpool.Pool
	Store    *delivery.Store
	Messages wakeup.Publisher // wakes a worker for an email that is due again
	Budget   *budget.Budget   // from [Process.NewBudget]
	Alerts   *alerts.Raiser
	Metrics  *metrics.Set
	Log      *slog.Logger
}

// Rounds calls round after each interval until ctx ends. An error or a panic ends one round only.
func (p Process) Rounds(ctx context.Context, task string, interval time.Duration, round func(context.Context) error) {
	retry.Rounds(ctx, interval, round, func(err error) { p.Failed(ctx, task, err) })
}

// Failed logs the error of a task that continues. A panic is also counted, and raises an alert.
func (p Process) Failed(ctx context.Context, task string, err error) {
	p.Log.Warn("task failed, the next one continues", "task", task, "error", err)
	if _, ok := errors.AsType[*retry.Panic](err); !ok {
		return
	}
	p.Metrics.Panic(task)
	p.Raise(ctx, alerts.Alert{Kind: alerts.TaskPanicked, Subject: task, Occurrence: Today(), Detail: err.Error()})
}

// Raise raises an alert whose cause is also logged: it does not wait for Postgres.
func (p Process) Raise(ctx context.Context, a alerts.Alert) {
	ctx, cancel := context.WithTimeout(ctx, p.StatementTimeout)
	defer cancel()
	if err := p.Alerts.Raise(ctx, a); err != nil {
		p.Log.Warn("alert not stored, it is in the log only", "kind", string(a.Kind), "subject", a.Subject, "error", err)
	}
}

// Today is the occurrence that makes a lasting problem one alert per day.
func Today() string { return time.Now().UTC().Format(time.DateOnly) }
