package notifyd

import (
	"context"
	"slices"
	"sync"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/dispatch/sms"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
)

// sweepers recover the rows that no worker handles: one for all lanes, and a quicker one for all but marketing.
type sweepers struct {
	process
	via   *connections
	lanes laneSet
}

// run returns when ctx ends.
func (s sweepers) run(ctx context.Context) {
	depth := &sweeper.BrokerDepth{URLs: s.cfg.AMQPURLs, Name: "notifyd-" + s.cfg.Instance + " queue lengths"}
	defer depth.Close()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		s.via.shared().Rounds(ctx, "sweeper", s.cfg.SweeperInterval, sweeper.New(s.config(depth)).Round)
	})
	running.Go(func() { s.markUnacked(ctx, s.lanes, s.cfg.SweeperGrace) })
	if !hasQuickSweeper(s.cfg) {
		return
	}
	cfg := s.config(depth)
	cfg.Grace = s.cfg.SweeperTicketGrace
	cfg.Lanes = slices.DeleteFunc(cfg.Lanes, func(l sweeper.Lane) bool { return l.Type == contract.Marketing })
	quick := sweeper.NewQuick(cfg)
	running.Go(func() { s.via.shared().Rounds(ctx, "sweeper", quick.Interval(), quick.Round) })
	quickLanes := slices.DeleteFunc(slices.Clone(s.lanes), func(l *lane) bool { return l.mailType == contract.Marketing })
	running.Go(func() { s.markUnacked(ctx, quickLanes, cfg.Grace) })
}

func hasQuickSweeper(cfg config.Config) bool { return cfg.SweeperTicketGrace < cfg.SweeperGrace }

// markUnacked tells the sweepers of all processes which messages wait in this one's lanes, until ctx ends. A queue's
// length does not count them, so they would seem lost. Each row is written about three times in a grace.
func (s sweepers) markUnacked(ctx context.Context, of laneSet, grace time.Duration) {
	interval := grace / sweeper.RoundsPerGrace
	s.via.shared().Rounds(ctx, "sweeper", interval, func(ctx context.Context) error {
		var ids []uuid.UUID
		for _, l := range of {
			ids = append(ids, l.worker.Unacked(interval)...)
		}
		if len(ids) == 0 {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
		defer cancel()
		return s.via.store.Attempts().MarkUnacked(ctx, ids, 2*interval)
	})
}

// markDelayed returns the MarkDelayed of a lane's worker. It is nil for a lane without the short grace.
func markDelayed(c *connections, t contract.MailType) func(context.Context, uuid.UUID, time.Duration) error {
	if t == contract.Marketing || !hasQuickSweeper(c.cfg) {
		return nil
	}
	return func(ctx context.Context, id uuid.UUID, delay time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, c.cfg.StatementTimeout)
		defer cancel()
		return c.store.Attempts().MarkDelayed(ctx, id, delay)
	}
}

func (s sweepers) config(depth sweeper.Depth) sweeper.Config {
	swept := []sweeper.Lane{
		{Type: contract.TicketConfirmation, Prefetch: s.cfg.TicketPrefetch},
		{Type: contract.Marketing, Prefetch: s.cfg.MarketingPrefetch, ChunkPrefetch: worker.ChunkPrefetch(s.cfg.MarketingConsumers * s.cfg.MarketingParallel)},
	}
	for _, t := range lanes.OfRequests(s.cfg) {
		swept = append(swept, sweeper.Lane{Type: t, Prefetch: s.cfg.TicketPrefetch})
	}
	return sweeper.Config{
		Store: sweeperStore{sweeper.NewPostgres(s.via.pool, s.via.store, s.via.alerts)}, Messages: s.via.messages, Dead: s.via.deadLetters(), Alerts: s.via.alerts, Depth: depth, Metrics: s.metrics, Log: s.log,
		Grace: s.cfg.SweeperGrace, Batch: s.cfg.SweeperBatch, Rate: s.cfg.SweeperRate,
		Retention: s.cfg.Retention, Lanes: swept, Timeout: s.cfg.StatementTimeout,
		// Two confirm timeouts leave time to repeat a publish once.
		PublishTimeout: 2 * s.cfg.ConfirmTimeout,
	}
}

// sweeperStore implements the sweeper's Store.
type sweeperStore struct{ sweeper.Postgres }

// DeleteFinished also deletes the SMS that a cap refused, as far as the limit leaves room.
func (n sweeperStore) DeleteFinished(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	finished, err := n.Postgres.DeleteFinished(ctx, keep, limit)
	if err != nil || finished >= int64(limit) {
		return finished, err
	}
	refused, err := sms.Caps{DB: n.Pool}.DeleteRefused(ctx, keep, limit-int(finished))
	return finished + refused, err
}
