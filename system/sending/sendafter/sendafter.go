// Package sendafter publishes the wake-up messages of emails that may be sent only from
// a time on (send_after), within about a second of that time unless [Config.DueBy] holds them.
//
// Before that time an email has no message, so 50,000 emails for tomorrow cost RabbitMQ
// nothing. The order is: find due rows → publish their messages (confirmed) → mark the
// rows as published. After a crash between two steps the rows are found again. The rate
// is limited to one batch per second, lane and process, and one more for each [Config.Wake].
//
// This is no recovery: it also runs with NOTIFYD_SWEEPER=off. It must not send emails.
package sendafter

import (
	"context"
	"log/slog"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/retry"
)

const (
	interval = time.Second
	batch    = 500
)

// Config of one lane.
type Config struct {
	Type     contract.MailType
	Store    *delivery.Store
	Messages wakeup.Publisher
	Retry    retry.Retrier
	Log      *slog.Logger
	// Wake starts a round at once. It may be nil.
	Wake <-chan struct{}
	// AwaitRelease holds each round until it returns, and fails only when its context ends. It may be nil.
	AwaitRelease func(context.Context) error
	// DueBy holds the emails that were requested for a time after its result. Other requests pass them. It may be nil.
	DueBy func() time.Time
}

// Run publishes the messages of one lane until ctx ends.
func Run(ctx context.Context, cfg Config) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-cfg.Wake:
		case <-time.After(interval):
		}
		if cfg.AwaitRelease != nil && cfg.AwaitRelease(ctx) != nil {
			return
		}
		if err := retry.Safely(func() error { return cfg.round(ctx) }); err != nil && ctx.Err() == nil {
			cfg.Log.Error("scheduled emails not published", "type", string(cfg.Type), "error", err)
		}
	}
}

// round publishes one batch. It repeats each step until it succeeds or ctx ends.
func (cfg Config) round(ctx context.Context) error {
	var rows []delivery.Row
	err := cfg.Retry.Do(ctx, "find scheduled emails", nil, func(ctx context.Context) (err error) {
		rows, err = cfg.find(ctx)
		return err
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	ids := make([]uuid.UUID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	if err := cfg.Messages.Publish(ctx, wakeup.Messages(rows)...); err != nil {
		return err
	}
	err = cfg.Retry.Do(ctx, "mark rows as published", nil, func(ctx context.Context) error { return cfg.Store.MarkPublished(ctx, ids) })
	if err == nil {
		cfg.Log.Info("scheduled emails are due", "type", string(cfg.Type), "count", len(rows))
	}
	return err
}

func (cfg Config) find(ctx context.Context) ([]delivery.Row, error) {
	limit := failpoint.Value("schedule.batch", batch)
	if cfg.DueBy == nil {
		return cfg.Store.Scheduled(ctx, cfg.Type, limit)
	}
	return cfg.Store.ScheduledBy(ctx, cfg.Type, limit, cfg.DueBy())
}
