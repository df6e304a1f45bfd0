package monolith

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5"
)

// backlogWorkers is how many emails may be in progress where the workers can grow, however fast the
// mail server is. Fewer would share too few statements.
const backlogWorkers = 32

// work sends emails until ctx ends, and returns when the attempts in progress are finished.
// The context attempts ends them.
func (s *Service) work(ctx, attempts context.Context) {
	defer context.AfterFunc(ctx, s.worker.Stop)()
	var workers sync.WaitGroup
	var mu sync.Mutex
	running, size := 0, 0
	needed := func() bool {
		mu.Lock()
		defer mu.Unlock()
		if running > size {
			running--
			s.wake() // it may have taken the wake-up of another
			return false
		}
		return ctx.Err() == nil
	}
	var one func()
	one = func() {
		for needed() {
			replaced := false
			found := s.worker.Next(attempts, s.claim, func() {
				replaced = true // the mail server is slow: another worker handles the next email
				workers.Go(one)
			})
			if replaced {
				return
			}
			if !found {
				s.awaitWakeUp(ctx)
			}
		}
	}
	resize := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		for size = max(n, min(backlogWorkers, s.cfg.maxWorkers())); running < size && ctx.Err() == nil; running++ {
			workers.Go(one)
		}
	}
	if s.cfg.maxWorkers() > s.cfg.Workers {
		s.worker.Grow(s.cfg.Workers, s.cfg.maxWorkers(), resize)
	}
	resize(s.cfg.Workers)
	workers.Wait()
}

func (s *Service) awaitWakeUp(ctx context.Context) {
	s.idle.Add(1)
	defer s.idle.Add(-1)
	select {
	case <-s.wakeUps:
	case <-ctx.Done():
	}
}

// wake lets idle workers look for emails. If each of them finds one, they wake more.
func (s *Service) wake() {
	for range s.cfg.Workers {
		select {
		case s.wakeUps <- struct{}{}:
		default: // enough are requested already
		}
	}
}

// listen wakes the workers at each notification, until ctx ends.
func (s *Service) listen(ctx context.Context) {
	forever := s.retry
	forever.Timeout = 0
	_ = forever.Do(ctx, "listen for notifications", nil, func(ctx context.Context) error {
		conn, err := pgx.ConnectConfig(ctx, s.pool.Config().ConnConfig)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is lost with it
		_, err = conn.Exec(ctx, "LISTEN "+channel)
		for err == nil {
			s.wake() // at first for the notifications before LISTEN
			_, err = conn.WaitForNotification(ctx)
		}
		return err
	})
}
