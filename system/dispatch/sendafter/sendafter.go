// Package sendafter publishes the wake-up messages of emails that may be sent only from
// a time on (send_after), within about a second of that time unless [Config.DueBy] or a backlog holds them.
//
// Before that time an email has no message, so 50,000 emails for tomorrow cost RabbitMQ
// nothing. The order is: find due rows → publish their messages (confirmed) → mark the
// rows as published. After a crash between two steps the rows are found again. The rate
// is limited to one batch per second, lane and process, and one more for each wake-up.
//
// In a lane of requests, reminders that fall due together must delay no receipt. So the requests that named no later
// time have rounds of their own, and the reminders are released only as fast as the lane takes them.
//
// This is no recovery: it also runs with NOTIFYD_SWEEPER=off. It must not send emails.
package sendafter

import (
	"context"
	"log/slog"
	"sync"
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
	// backlogInterval is the pause between two rounds of reminders while more are due.
	backlogInterval = 100 * time.Millisecond
	batch           = 500
)

// Config of one lane.
type Config struct {
	Type     contract.MailType
	Store    *delivery.Store
	Messages wakeup.Publisher
	Retry    retry.Retrier
	Log      *slog.Logger
	// QueueLength returns how many messages wait in the queue of a lane of requests. It is nil for other lanes.
	QueueLength func(context.Context) (int, error)
	// Requested starts a round of requests at once, and Released one of scheduled emails. Either may be nil.
	Requested, Released <-chan struct{}
	// AwaitRelease holds each round until it returns, and fails only when its context ends. It may be nil.
	AwaitRelease func(context.Context) error
	// DueBy holds the emails that were requested for a time after its result. Other requests pass them. It may be nil.
	DueBy func() time.Time
}

// Run publishes the messages of one lane until ctx ends.
func Run(ctx context.Context, cfg Config) {
	if cfg.QueueLength == nil {
		cfg.rounds(ctx, cfg.Released, func() { cfg.round(ctx, cfg.findAll, batch) })
		return
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() { cfg.rounds(ctx, cfg.Requested, func() { cfg.round(ctx, cfg.findRequests, batch) }) })
	cfg.rounds(ctx, cfg.Released, func() { cfg.releaseReminders(ctx) })
}

// rounds calls do after each interval or wake-up, until ctx ends.
func (cfg Config) rounds(ctx context.Context, wake <-chan struct{}, do func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-time.After(interval):
		}
		do()
	}
}

// releaseReminders returns when no more are due. The first few need no look at the queue.
func (cfg Config) releaseReminders(ctx context.Context) {
	var p pace
	ready := 0
	for {
		limit := min(p.limit(ready), failpoint.Value("schedule.batch", batch))
		published := cfg.round(ctx, cfg.findAll, limit)
		if published < limit || retry.Sleep(ctx, backlogInterval) != nil {
			return
		}
		p.queued = ready + published
		err := retry.Safely(func() (err error) {
			ready, err = cfg.QueueLength(ctx)
			return err
		})
		if err != nil && ctx.Err() == nil {
			cfg.Log.Warn("queue length not known, scheduled emails are released slowly", "type", string(cfg.Type), "error", err)
			return
		}
	}
}

// finder returns at most limit rows that need their message now.
type finder func(ctx context.Context, limit int) ([]delivery.Row, error)

func (cfg Config) findAll(ctx context.Context, limit int) ([]delivery.Row, error) {
	if cfg.DueBy == nil {
		return cfg.Store.Sweeps().Scheduled(ctx, cfg.Type, limit)
	}
	return cfg.Store.Sweeps().ScheduledBy(ctx, cfg.Type, limit, cfg.DueBy())
}

func (cfg Config) findRequests(ctx context.Context, limit int) ([]delivery.Row, error) {
	return cfg.Store.Sweeps().ScheduledBy(ctx, cfg.Type, limit, time.Time{})
}

// round returns how many messages it has published. It logs its error.
func (cfg Config) round(ctx context.Context, find finder, limit int) (published int) {
	if limit == 0 {
		return 0
	}
	if cfg.AwaitRelease != nil && cfg.AwaitRelease(ctx) != nil {
		return 0
	}
	err := retry.Safely(func() (err error) {
		published, err = cfg.publish(ctx, find, min(limit, failpoint.Value("schedule.batch", batch)))
		return err
	})
	if err != nil && ctx.Err() == nil {
		cfg.Log.Error("scheduled emails not published", "type", string(cfg.Type), "error", err)
	}
	return published
}

// publish publishes one batch. It repeats each step until it succeeds or ctx ends.
func (cfg Config) publish(ctx context.Context, find finder, limit int) (int, error) {
	var rows []delivery.Row
	err := cfg.Retry.Do(ctx, "find scheduled emails", nil, func(ctx context.Context) (err error) {
		rows, err = find(ctx, limit)
		return err
	})
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	ids := make([]uuid.UUID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	if err := cfg.Messages.Publish(ctx, wakeup.Messages(rows)...); err != nil {
		return 0, err
	}
	err = cfg.Retry.Do(ctx, "mark rows as published", nil, func(ctx context.Context) error { return cfg.Store.Intake().MarkPublished(ctx, ids) })
	if err != nil {
		return 0, err
	}
	cfg.Log.Info("scheduled emails are due", "type", string(cfg.Type), "count", len(rows))
	return len(rows), nil
}
