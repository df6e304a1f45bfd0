package proxy

import (
	"net"
	"sync/atomic"
	"time"
)

// Slowness is an active [Proxy.Slow].
type Slowness struct {
	proxy   *Proxy
	delay   time.Duration
	ended   chan struct{}
	delayed atomic.Int64
}

// Slow delays whatever the servers say. Requests pass at once, and nothing is lost. It replaces an earlier call.
func (p *Proxy) Slow(delay time.Duration) *Slowness {
	s := &Slowness{proxy: p, delay: delay, ended: make(chan struct{})}
	p.slowness.Store(s)
	return s
}

// End also lets the answers pass that still wait.
func (s *Slowness) End() {
	s.proxy.slowness.CompareAndSwap(s, nil)
	close(s.ended)
}

// Delayed is how many pieces of answers have had to wait.
func (s *Slowness) Delayed() int { return int(s.delayed.Load()) }

// slowable is a connection to a server that obeys [Proxy.Slow].
type slowable struct {
	net.Conn
	proxy *Proxy
	gone  <-chan struct{}
}

func (c slowable) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	if s := c.proxy.slowness.Load(); n > 0 && s != nil {
		s.delayed.Add(1)
		select {
		case <-time.After(s.delay):
		case <-s.ended:
		case <-c.gone:
		}
	}
	return n, err
}
