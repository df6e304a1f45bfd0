package socket

import (
	"net"
	"sync/atomic"
	"time"
)

const (
	// maxConns bounds the open connections of a listener.
	maxConns = 4096
	// maxBodies bounds the bytes of requests' bodies that a listener's connections have in memory.
	maxBodies = 512 << 20
)

// Conn is an accepted connection.
//
// Clients that send nothing, or half a request, keep nobody out: above a limit of connections or memory, the connection
// whose client the server has waited for longest is closed. A connection that a fault holds does not wait for its client.
type Conn struct {
	*net.TCPConn
	l        *Listener
	waiting  atomic.Int64 // see [Conn.Waiting]
	deadline atomic.Int64 // for writes
	body     int64        // bytes of the request's body that were read; guarded by l.mu
}

// Waiting says since when the server has waited for a whole command or request from the client. The zero time says that
// it does not wait.
func (c *Conn) Waiting(since time.Time) {
	if since.IsZero() {
		c.waiting.Store(0)
		return
	}
	c.waiting.Store(since.UnixNano())
}

// received counts bytes of a body until the request is over.
func (c *Conn) received(n int) {
	c.l.mu.Lock()
	c.body += int64(n)
	c.l.bodies += int64(n)
	crowded := c.l.bodies > c.l.maxBodies
	c.l.mu.Unlock()
	// Only a connection that holds a body makes room, and one may not be enough.
	for crowded {
		crowded = c.l.closeLongest(func(other *Conn) bool { return other.body > 0 && c.l.bodies > c.l.maxBodies })
	}
}

// done forgets the body.
func (c *Conn) done() {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.l.bodies -= c.body
	c.body = 0
}

// Write fails if the client does not take the bytes in time.
func (c *Conn) Write(b []byte) (int, error) {
	// A deadline that is good enough stays: moving it costs more than writing a short reply.
	timeout := c.l.WriteTimeout
	if t := time.Now().Add(timeout); t.UnixNano()-c.deadline.Load() > int64(timeout/16) {
		_ = c.SetWriteDeadline(t)
		c.deadline.Store(t.UnixNano())
	}
	return c.TCPConn.Write(b)
}

// Close closes the connection, which then counts no longer.
func (c *Conn) Close() error {
	c.done()
	c.l.mu.Lock()
	delete(c.l.conns, c)
	c.l.mu.Unlock()
	return c.TCPConn.Close()
}
