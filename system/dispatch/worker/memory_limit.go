package worker

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/delivery"

	"golang.org/x/sync/semaphore"
)

const (
	// smallAttachments attachments need no reservation: the number of attempts bounds them well enough.
	smallAttachments = 256 << 10
	// copiesInMemory of an email's files exist until it is stored: read, decoded, rendered, and in the driver's buffers.
	copiesInMemory = 7
	// Postponed emails come back turnGap apart, so that many of them do not keep the database busy.
	firstTurn, turnGap = 500 * time.Millisecond, 15 * time.Millisecond
)

// Sizes is what the limit needs of [delivery.Sizes].
type Sizes interface {
	// Size returns the bytes of a row's attachments, and whether its rendered email is stored.
	Size(ctx context.Context, row delivery.Row) (files int64, rendered bool, err error)
}

// MemoryLimit limits the bytes that one process holds for emails with large attachments. Its lanes share it, and a
// quarter is kept for urgent emails.
type MemoryLimit struct {
	Sizes
	common, urgent memoryShare
}

type memoryShare struct {
	size    int64
	free    *semaphore.Weighted
	garbage atomic.Int64 // bytes released since the last collection

	mu   sync.Mutex
	next time.Time // the turn of the email that was postponed last
}

// NewMemoryLimit makes a limit of so many MiB; 0 means 128.
func NewMemoryLimit(mib int, sizes Sizes) *MemoryLimit {
	quarter := int64(min(cmp.Or(mib, 128), 1<<30)) << 18
	return &MemoryLimit{
		Sizes:  sizes,
		common: memoryShare{size: 3 * quarter, free: semaphore.NewWeighted(3 * quarter)},
		urgent: memoryShare{size: quarter, free: semaphore.NewWeighted(quarter)},
	}
}

// memoryNeed is what one email asks for.
type memoryNeed struct {
	files  int64 // bytes of its attachments
	urgent bool
}

func (l *MemoryLimit) shareOf(n memoryNeed) *memoryShare {
	if n.urgent {
		return &l.urgent
	}
	return &l.common
}

// reservation is at most the whole share: a larger email is prepared alone.
func (s *memoryShare) reservation(n memoryNeed) *memoryReservation {
	return &memoryReservation{of: s, bytes: min(copiesInMemory*n.files, s.size)}
}

// release collects the garbage before much of it piles up: with the services' GOGC, the heap would grow to five
// times the limit. That is cheap, because the emails hold no pointers.
func (s *memoryShare) release(bytes int64) {
	if s.garbage.Add(bytes) >= s.size/2 {
		s.garbage.Store(0)
		runtime.GC()
	}
	s.free.Release(bytes)
}

// try reserves memory if it is free now, and nobody waits for it. Otherwise it returns nil.
func (l *MemoryLimit) try(n memoryNeed) *memoryReservation {
	if n.files <= smallAttachments {
		return &memoryReservation{}
	}
	for _, s := range []*memoryShare{&l.common, l.shareOf(n)} {
		if r := s.reservation(n); r.of.free.TryAcquire(r.bytes) {
			return r
		}
	}
	return nil
}

// wait reserves memory in the order of the calls. It returns nil if ctx ends first.
func (l *MemoryLimit) wait(ctx context.Context, n memoryNeed) *memoryReservation {
	if r := l.shareOf(n).reservation(n); r.of.free.Acquire(ctx, r.bytes) == nil {
		return r
	}
	return nil
}

// turn returns for how long to postpone an email that got no memory.
func (l *MemoryLimit) turn(n memoryNeed, now time.Time) time.Duration {
	s := l.shareOf(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := max(s.next.Sub(now), 0) + turnGap
	s.next = now.Add(wait)
	return firstTurn + wait
}

// memoryReservation is the memory of one email. A nil one holds nothing.
type memoryReservation struct {
	of    *memoryShare
	bytes int64
}

// shrink gives back all but so many bytes.
func (r *memoryReservation) shrink(to int) {
	if r != nil && r.bytes > int64(to) {
		r.of.release(r.bytes - int64(to))
		r.bytes = int64(to)
	}
}

// release gives back everything. It may be repeated.
func (r *memoryReservation) release() { r.shrink(0) }
