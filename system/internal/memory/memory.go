// Package memory limits the bytes that one process holds for emails with large attachments.
package memory

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// small attachments need no reservation: the number of attempts bounds them well enough.
	small = 256 << 10
	// copies of its files exist until an email is stored: read, decoded, rendered, and in the driver's buffers.
	copies = 7
	// Postponed emails come back turnGap apart, so that many of them do not keep the database busy.
	firstTurn, turnGap = 500 * time.Millisecond, 15 * time.Millisecond
)

// Limit is shared by the lanes of a process. A quarter of it is kept for urgent emails.
type Limit struct {
	Store
	common, urgent share
}

type share struct {
	size    int64
	free    *semaphore.Weighted
	garbage atomic.Int64 // bytes released since the last collection

	mu   sync.Mutex
	next time.Time // the turn of the email that was postponed last
}

// New makes a limit of so many MiB; 0 means 128.
func New(mib int, store Store) *Limit {
	quarter := int64(min(cmp.Or(mib, 128), 1<<30)) << 18
	return &Limit{
		Store:  store,
		common: share{size: 3 * quarter, free: semaphore.NewWeighted(3 * quarter)},
		urgent: share{size: quarter, free: semaphore.NewWeighted(quarter)},
	}
}

// Need is what one email asks for.
type Need struct {
	Files  int64 // bytes of its attachments
	Urgent bool
}

func (l *Limit) shareOf(n Need) *share {
	if n.Urgent {
		return &l.urgent
	}
	return &l.common
}

// reservation is at most the whole share: a larger email is prepared alone.
func (s *share) reservation(n Need) *Reservation {
	return &Reservation{of: s, bytes: min(copies*n.Files, s.size)}
}

// release collects the garbage before much of it piles up: with notifyd's GOGC, the heap would grow to five
// times the limit. That is cheap, because the emails hold no pointers.
func (s *share) release(bytes int64) {
	if s.garbage.Add(bytes) >= s.size/2 {
		s.garbage.Store(0)
		runtime.GC()
	}
	s.free.Release(bytes)
}

// Try reserves memory if it is free now, and nobody waits for it. Otherwise it returns nil.
func (l *Limit) Try(n Need) *Reservation {
	if n.Files <= small {
		return &Reservation{}
	}
	for _, s := range []*share{&l.common, l.shareOf(n)} {
		if r := s.reservation(n); r.of.free.TryAcquire(r.bytes) {
			return r
		}
	}
	return nil
}

// Wait reserves memory in the order of the calls. It returns nil if ctx ends first.
func (l *Limit) Wait(ctx context.Context, n Need) *Reservation {
	if r := l.shareOf(n).reservation(n); r.of.free.Acquire(ctx, r.bytes) == nil {
		return r
	}
	return nil
}

// Turn returns for how long to postpone an email that got no memory.
func (l *Limit) Turn(n Need, now time.Time) time.Duration {
	s := l.shareOf(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := max(s.next.Sub(now), 0) + turnGap
	s.next = now.Add(wait)
	return firstTurn + wait
}

// Reservation is the memory of one email. A nil one holds nothing.
type Reservation struct {
	of    *share
	bytes int64
}

// Shrink gives back all but so many bytes.
func (r *Reservation) Shrink(to int) {
	if r != nil && r.bytes > int64(to) {
		r.of.release(r.bytes - int64(to))
		r.bytes = int64(to)
	}
}

// Release gives back everything. It may be repeated.
func (r *Reservation) Release() { r.Shrink(0) }
