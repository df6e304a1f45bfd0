package worker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
	"uuid"

	"mailproof/system/delivery"
)

// waiters is the emails in a lane. One may stop needing a provider while it waits for a permit or a connection, which can
// take minutes: its campaign is stopped, its address is suppressed, or it is cancelled or expires.
type waiters struct {
	mu        sync.Mutex
	all       map[*waiter]uuid.UUID
	filtering bool
	nextAt    time.Time // of the next statement
}

// waiter is one of [waiters].
type waiter struct {
	// tick says when to call [Worker.filterWaiters].
	tick <-chan time.Time
	// settled says that the row was settled a moment ago. It may have been replayed since.
	settled chan struct{}
}

// addWaiter adds an email until remove is called. Without [Config.EndUnsendable], the waiter's channels are nil.
func (w *Worker) addWaiter(id uuid.UUID) (_ *waiter, remove func()) {
	if w.cfg.EndUnsendable == nil {
		return &waiter{}, func() {}
	}
	ticker := time.NewTicker(refilterAfter)
	added := &waiter{tick: ticker.C, settled: make(chan struct{}, 1)}
	s := &w.waiters
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[added] = id
	return added, func() {
		ticker.Stop()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, added)
	}
}

// filterWaiters ends the rows of the lane's emails that need no provider, and tells their waiters. The first caller in
// each [refilterAfter] does that for all. An error is left to the next one.
func (w *Worker) filterWaiters(ctx context.Context) {
	asked := w.waiters.beginFilter()
	if asked == nil {
		return
	}
	defer w.waiters.endFilter()
	var settled []delivery.Row
	err := w.cfg.Retry.Do(ctx, "cancel", func(error) bool { return true }, func(ctx context.Context) (err error) {
		settled, err = w.cfg.EndUnsendable(ctx, slices.Collect(maps.Values(asked)))
		return err
	})
	if err != nil {
		return
	}
	for waiter, id := range asked {
		if slices.ContainsFunc(settled, func(row delivery.Row) bool { return row.ID == id }) {
			select {
			case waiter.settled <- struct{}{}:
			default:
			}
		}
	}
}

// beginFilter returns the waiters, or nil if it is not the caller's turn.
func (s *waiters) beginFilter() map[*waiter]uuid.UUID {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filtering || time.Now().Before(s.nextAt) {
		return nil
	}
	s.filtering = true
	s.nextAt = time.Now().Add(refilterAfter)
	return maps.Clone(s.all)
}

func (s *waiters) endFilter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filtering = false
}
