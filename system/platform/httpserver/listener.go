package httpserver

import (
	"net"
	"net/http"
	"sync"
	"time"
)

type listener struct {
	net.Listener
	most int

	mu sync.Mutex
	// open holds since when the server has waited for each client, or the zero time while it processes a request.
	open map[*conn]time.Time
}

// halfCloser is a TCP connection. net/http closes its writing half first, so that the client can read the response.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

type conn struct {
	halfCloser
	l *listener
}

type connKey struct{}

func connOf(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

func (l *listener) Accept() (net.Conn, error) {
	tcp, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{tcp.(halfCloser), l}
	l.mu.Lock()
	l.open[c] = time.Now()
	l.mu.Unlock()
	if slowest := l.slowest(); slowest != nil {
		_ = slowest.Close() // its client gets no answer either way
	}
	return c, nil
}

// slowest returns the connection to close, nil while there are not too many. There is
// always one: the new connection waits.
func (l *listener) slowest() *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) <= l.most {
		return nil
	}
	var slowest *conn
	for c, since := range l.open {
		if !since.IsZero() && (slowest == nil || since.Before(l.open[slowest])) {
			slowest = c
		}
	}
	return slowest
}

// mark sets since when the server waits, and returns what was set before.
func (c *conn) mark(since time.Time) time.Time {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	before, open := c.l.open[c]
	if open {
		c.l.open[c] = since
	}
	return before
}

func (c *conn) waits() { c.mark(time.Now()) }
func (c *conn) works() { c.mark(time.Time{}) }

// complete removes the read deadline after the request has arrived, because it would end a handler
// that takes longer.
func (c *conn) complete() { _ = c.SetReadDeadline(time.Time{}) } // fails only on a closed connection

// Write waits for the client to read.
func (c *conn) Write(p []byte) (int, error) {
	now := time.Now()
	if c.mark(now).IsZero() {
		defer c.works()
	}
	if err := c.SetWriteDeadline(now.Add(silenceTimeout)); err != nil {
		return 0, err
	}
	return c.halfCloser.Write(p)
}

func (c *conn) Close() error {
	c.l.mu.Lock()
	delete(c.l.open, c)
	c.l.mu.Unlock()
	return c.halfCloser.Close()
}
