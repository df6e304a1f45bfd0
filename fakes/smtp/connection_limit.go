package smtp

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// The values of [Options.OverLimit].
const (
	overLimit421     = "421"
	overLimitReset   = "reset"
	overLimitSilence = "silence"
)

func checkOverLimit(way string) error {
	if !slices.Contains([]string{overLimit421, overLimitReset, overLimitSilence}, way) {
		return fmt.Errorf("over-limit %q is not one of %s, %s, %s", way, overLimit421, overLimitReset, overLimitSilence)
	}
	return nil
}

// LimitConnections changes [Options.MaxConnections]. Connections that exist stay.
func (s *Server) LimitConnections(n int) { s.limit.set(n) }

// connectionLimit admits a number of connections at a time.
type connectionLimit struct {
	queues bool // one above the limit waits for a place

	mu       sync.Mutex
	max      int // 0 admits all
	admitted int
	waiting  []*place // the oldest first
}

// place is that of one connection, within the limit or among those that wait.
type place struct {
	overLimit bool        // it found no room when it arrived
	admitted  atomic.Bool // it counts towards the limit
}

func (l *connectionLimit) set(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.max = n
	l.admitWaiting()
}

// join admits a new connection if the limit allows it.
func (l *connectionLimit) join(p *place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, p)
	l.admitWaiting()
	p.overLimit = !p.admitted.Load()
	if p.overLimit && !l.queues {
		l.waiting = l.waiting[:len(l.waiting)-1]
	}
}

// leave frees the place of a connection that has ended.
func (l *connectionLimit) leave(p *place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.admitted.Swap(false) {
		l.admitted--
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(other *place) bool { return other == p })
	l.admitWaiting()
}

// admitWaiting needs l.mu.
func (l *connectionLimit) admitWaiting() {
	for len(l.waiting) > 0 && (l.max <= 0 || l.admitted < l.max) {
		l.waiting[0].admitted.Store(true)
		l.waiting = l.waiting[1:]
		l.admitted++
	}
}
