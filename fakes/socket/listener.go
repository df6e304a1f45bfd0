// Package socket holds what every fake server needs of the operating system: a
// listening socket that can be shut and opened again, the knowledge whether the
// far end of a connection is gone, and a monotonic clock.
//
// It imports nothing of this module.
package socket

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"time"
)

// Listener is a listening socket that can be shut and opened again on the same
// port while a server waits in Accept. Its connections are of type *[Conn].
type Listener struct {
	// WriteTimeout bounds each write; default 30 seconds. The time of a whole reply has no bound, because faults delay
	// replies on purpose. Set it before use.
	WriteTimeout time.Duration

	address net.Addr
	reopen  string // the address with its port, for Reopen

	mu     sync.Mutex
	l      net.Listener // nil while shut
	opened chan struct{}
	closed bool
	conns  map[*Conn]struct{} // the open ones
	bodies int64              // bytes that they have read of requests' bodies

	maxBodies int64
}

// Open listens on a TCP address. The host "localhost" is 127.0.0.1, and also ::1 if that is available.
func Open(addr string) (*Listener, error) {
	l, err := listen(addr)
	if err != nil {
		return nil, err
	}
	reopen := l.Addr().String()
	if _, ok := l.(*dualStack); ok {
		reopen = strings.Replace(reopen, "127.0.0.1", "localhost", 1)
	}
	return &Listener{
		reopen:       reopen,
		WriteTimeout: 30 * time.Second, address: l.Addr(), l: l, opened: make(chan struct{}), conns: map[*Conn]struct{}{}, maxBodies: maxBodies,
	}, nil
}

// Addr is the host and port that was listened on first.
func (g *Listener) Addr() net.Addr { return g.address }

// Accept waits for the next connection, also while the socket is shut. It fails
// only once it is closed, with net.ErrClosed.
func (g *Listener) Accept() (net.Conn, error) {
	for {
		g.mu.Lock()
		l, opened, closed := g.l, g.opened, g.closed
		g.mu.Unlock()
		if closed {
			return nil, net.ErrClosed
		}
		if l == nil {
			<-opened
			continue
		}
		c, err := l.Accept()
		switch {
		case err == nil:
			return g.admit(c.(*net.TCPConn)), nil
		case errors.Is(err, net.ErrClosed): // shut or closed meanwhile: look again
		default: // most likely too many open files
			g.closeLongest(anyConn)
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func (g *Listener) admit(nc *net.TCPConn) *Conn {
	c := &Conn{TCPConn: nc, l: g}
	c.Waiting(time.Now())
	g.mu.Lock()
	g.conns[c] = struct{}{}
	crowded := len(g.conns) > maxConns
	g.mu.Unlock()
	if crowded {
		g.closeLongest(anyConn)
	}
	return c
}

func anyConn(*Conn) bool { return true }

// closeLongest closes, of the connections that may go, the one whose client has kept the
// server waiting longest. It reports whether there was one. mayGo is called under g.mu.
func (g *Listener) closeLongest(mayGo func(*Conn) bool) bool {
	var longest *Conn
	since := int64(math.MaxInt64)
	g.mu.Lock()
	for c := range g.conns {
		if w := c.waiting.Load(); w != 0 && w < since && mayGo(c) {
			longest, since = c, w
		}
	}
	g.mu.Unlock()
	if longest != nil {
		_ = longest.Close()
	}
	return longest != nil
}

// Shut closes the socket: the kernel refuses new connections.
func (g *Listener) Shut() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.l == nil || g.closed {
		return nil
	}
	err := g.l.Close()
	g.l = nil
	return err
}

// Reopen listens again on the same port.
func (g *Listener) Reopen() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.l != nil || g.closed {
		return nil
	}
	l, err := listen(g.reopen)
	if err != nil {
		return fmt.Errorf("listening again on %s: %w", g.address, err)
	}
	g.l = l
	close(g.opened)
	g.opened = make(chan struct{})
	return nil
}

// Close ends Accept; the listener cannot be used again.
func (g *Listener) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	close(g.opened)
	if g.l == nil {
		return nil
	}
	err := g.l.Close()
	g.l = nil
	return err
}
