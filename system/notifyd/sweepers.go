package notifyd

import (
	"context"
	"slices"
	"sync"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/dispatch/sweeper"
)

// runSweepers returns when ctx ends.
func (s *service) runSweepers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.shared().Rounds(ctx, "sweeper", s.cfg.SweeperInterval, sweeper.New(s.sweeperConfig()).Round) })
	running.Go(func() { s.markUnacked(ctx, s.lanes, s.cfg.SweeperGrace) })
	if !s.hasQuickSweeper() {
		return
	}
	cfg := s.sweeperConfig()
	cfg.Grace = s.cfg.SweeperTicketGrace
	cfg.Lanes = slices.DeleteFunc(cfg.Lanes, func(l sweeper.Lane) bool { return l.Type == contract.Marketing })
	quick := sweeper.NewQuick(cfg)
	running.Go(func() { s.shared().Rounds(ctx, "sweeper", quick.Interval(), quick.Round) })
	lanes := slices.DeleteFunc(slices.Clone(s.lanes), func(l *lane) bool { return l.mailType == contract.Marketing })
	running.Go(func() { s.markUnacked(ctx, lanes, cfg.Grace) })
}

func (s *service) hasQuickSweeper() bool { return s.cfg.SweeperTicketGrace < s.cfg.SweeperGrace }

// markUnacked tells the sweepers of all processes which messages wait in this one's lanes, until ctx ends. A queue's
// length does not count them, so they would seem lost. Each row is written about three times in a grace.
func (s *service) markUnacked(ctx context.Context, lanes []*lane, grace time.Duration) {
	interval := grace / sweeper.RoundsPerGrace
	s.shared().Rounds(ctx, "sweeper", interval, func(ctx context.Context) error {
		var ids []uuid.UUID
		for _, l := range lanes {
			ids = append(ids, l.worker.Unacked(interval)...)
		}
		if len(ids) == 0 {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
		defer cancel()
		return s.store.MarkUnacked(ctx, ids, 2*interval)
	})
}

// markDelayed returns the MarkDelayed of a lane's worker. It is nil for a lane without the short grace.
func (s *service) markDelayed(t contract.MailType) func(context.Context, uuid.UUID, time.Duration) error {
	if t == contract.Marketing || !s.hasQuickSweeper() {
		return nil
	}
	return func(ctx context.Context, id uuid.UUID, delay time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
		defer cancel()
		return s.store.MarkDelayed(ctx, id, delay)
	}
}
