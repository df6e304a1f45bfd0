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

	next chan accepted
	done chan struct{} // closed by Close

	mu     sync.Mutex
	open   *listening // nil while shut
	closed bool
	conns  map[*Conn]struct{} // the open ones
	bodies int64              // bytes that they have read of requests' bodies

	maxBodies int64
}

// listening is the time from Open or Reopen until Shut.
type listening struct {
	sockets  []*net.TCPListener
	shutting chan struct{}
}

type accepted struct {
	conn *net.TCPConn
	err  error
}

// Open listens on a TCP address. The host "localhost" is 127.0.0.1, and also ::1 if that is available.
func Open(addr string) (*Listener, error) {
	sockets, err := listen(addr)
	if err != nil {
		return nil, err
	}
	reopen := sockets[0].Addr().String()
	if len(sockets) > 1 {
		reopen = strings.Replace(reopen, "127.0.0.1", "localhost", 1)
	}
	g := &Listener{
		WriteTimeout: 30 * time.Second, address: sockets[0].Addr(), reopen: reopen,
		next: make(chan accepted), done: make(chan struct{}), conns: map[*Conn]struct{}{}, maxBodies: maxBodies,
	}
	g.start(sockets)
	return g, nil
}

func (g *Listener) start(sockets []*net.TCPListener) {
	g.open = &listening{sockets: sockets, shutting: make(chan struct{})}
	for _, l := range sockets {
		go g.acceptFrom(l, g.open.shutting)
	}
}

// acceptFrom keeps the pace of Accept until the socket is being shut. It then empties the backlog at once.
func (g *Listener) acceptFrom(l *net.TCPListener, shutting <-chan struct{}) {
	for {
		conn, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case g.next <- accepted{conn, err}:
		case <-shutting:
			if err == nil {
				go g.keepForAccept(conn)
			}
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func (g *Listener) keepForAccept(conn *net.TCPConn) {
	select {
	case g.next <- accepted{conn: conn}:
	case <-g.done:
		_ = conn.Close()
	}
}

// Addr is the host and port that was listened on first.
func (g *Listener) Addr() net.Addr { return g.address }

// Accept waits for the next connection, also while the socket is shut. It fails
// only once it is closed, with net.ErrClosed.
func (g *Listener) Accept() (net.Conn, error) {
	for {
		select {
		case <-g.done:
			return nil, net.ErrClosed
		case a := <-g.next:
			if a.err == nil {
				return g.admit(a.conn), nil
			}
			g.closeLongest(anyConn) // most likely there are too many open files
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

// Shut closes the socket: the kernel refuses new connections. On Linux, Accept still returns those that
// were established before.
func (g *Listener) Shut() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closeSockets()
}

func (g *Listener) closeSockets() (err error) {
	if g.open == nil {
		return nil
	}
	close(g.open.shutting)
	for _, l := range g.open.sockets {
		if !g.closed {
			err = errors.Join(err, awaitEmptyBacklog(l))
		}
		err = errors.Join(err, l.Close())
	}
	g.open = nil
	return err
}

// Reopen listens again on the same port.
func (g *Listener) Reopen() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open != nil || g.closed {
		return nil
	}
	sockets, err := listen(g.reopen)
	if err != nil {
		return fmt.Errorf("listening again on %s: %w", g.address, err)
	}
	g.start(sockets)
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
	close(g.done)
	return g.closeSockets()
}
