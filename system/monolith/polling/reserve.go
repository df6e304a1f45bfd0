package polling

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"
	"uuid"
)

const (
	// reserveFor is how long a reservation lasts after the last email that its process sent. A process reserves as
	// many rows as it has sent in this time.
	reserveFor = 3 * time.Second
	// reserveEvery is the least time between two reservations of a process that has seen no competition.
	reserveEvery = 100 * time.Millisecond
	// reserveTimeout is the longest that a reservation delays the next read.
	reserveTimeout = time.Second
)

// Reservation replaces the previous one of its process. It takes the first rows of Window that are due and that no
// other process has reserved, up to Limit of each type.
type Reservation struct {
	Window []uuid.UUID
	Limit  int
	TTL    time.Duration
}

// Conflicts is the response to a [Reservation].
type Conflicts struct {
	Reserved []uuid.UUID // all rows that other processes have reserved
	Stale    []uuid.UUID // the rows of the window that are among those, or are no longer due
}

// Sent tells the loop that a provider has accepted one of its emails.
func (l *Loop) Sent() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetOldSends()
	l.sentAt = append(l.sentAt, time.Now())
	if l.needsReservation() {
		l.Wake()
	}
}

func (l *Loop) forgetOldSends() {
	for len(l.sentAt) > 0 && time.Since(l.sentAt[0]) >= reserveFor {
		l.sentAt = l.sentAt[1:]
	}
}

// needsReservation spares a process the statement while it has no backlog. The caller holds l.mu.
func (l *Loop) needsReservation() bool {
	if len(l.reservedByPeers) > 0 {
		return true
	}
	if time.Since(l.reservedAt) < reserveEvery {
		return false
	}
	for _, s := range l.offered {
		if s.state == waiting {
			return true
		}
	}
	return false
}

// reserve renews the reservation, and takes the stale rows out of the lane before they cost a token and a connection.
func (l *Loop) reserve(ctx context.Context) {
	r, needed := l.nextReservation()
	if !needed {
		return
	}
	limited, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	conflicts, err := l.cfg.Reserve(limited, r)
	if err != nil && ctx.Err() == nil && !l.reserveFails {
		l.cfg.Retry.Log.Warn("emails not reserved, processes may compete for the same ones", "error", err)
	}
	l.reserveFails = err != nil

	l.mu.Lock()
	defer l.mu.Unlock()
	l.reservedByPeers = conflicts.Reserved
	for _, id := range conflicts.Stale {
		if s := l.offered[id]; s != nil && s.state == waiting {
			s.state = dropped
			s.cancel()
		}
	}
}

func (l *Loop) nextReservation() (r Reservation, needed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.needsReservation() {
		return Reservation{}, false
	}
	l.reservedAt = time.Now()
	l.forgetOldSends()
	r = Reservation{Window: l.inExpectedOrder(), Limit: len(l.sentAt)}
	if len(l.sentAt) > 0 {
		r.TTL = reserveFor - time.Since(l.sentAt[len(l.sentAt)-1])
	}
	return r, true
}

// inExpectedOrder returns the window in the order in which the lane will probably start it. The rows that the last
// claim has overtaken come last: they wait for reasons of their own, such as a paused domain.
func (l *Loop) inExpectedOrder() []uuid.UUID {
	var next, overtaken []uuid.UUID
	byPosition := func(a, b *slot) int { return cmp.Compare(a.position, b.position) }
	for _, s := range slices.SortedFunc(maps.Values(l.offered), byPosition) {
		switch {
		case s.state == dropped:
		case s.position > l.lastStarted[s.row.Type]:
			next = append(next, s.row.ID)
		default:
			overtaken = append(overtaken, s.row.ID)
		}
	}
	return append(next, overtaken...)
}
