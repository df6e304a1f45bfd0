package smtp

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"mailproof/fakes/socket"
)

var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 4096) }}

// extendDeadline sets the deadline for the next bytes.
func (c *conn) extendDeadline() {
	now := time.Now()
	c.tcp.Waiting(now)
	c.readBy(now.Add(c.srv.opt.IdleTimeout))
}

// readBy sets the read deadline, unless the present one is close enough: moving
// it costs more than reading a command. It may then come early by a sixteenth
// of the idle timeout.
func (c *conn) readBy(t time.Time) {
	if d := t.Sub(c.readDeadline); d < 0 || d > c.srv.opt.IdleTimeout/16 {
		_ = c.tcp.SetReadDeadline(t)
		c.readDeadline = t
	}
}

// awaitCommand sets the deadline for the next command. That of a rule is exact, unlike that of [conn.readBy].
func (c *conn) awaitCommand() {
	if c.lasting.idle == nil {
		c.extendDeadline()
		return
	}
	now := time.Now()
	c.tcp.Waiting(now)
	c.readDeadline = now.Add(c.lasting.idle.For.D())
	_ = c.tcp.SetReadDeadline(c.readDeadline)
}

// moreCommands reports whether another whole command has been read already. A
// client that pipelines gets its answers in one piece then, as RFC 2920 3.2
// wants it; answers that end a row, or that a rule changes, never wait.
func (c *conn) moreCommands() bool {
	n := c.br.Buffered()
	if n == 0 || len(c.out) > 4096 {
		return false
	}
	b, _ := c.br.Peek(n)
	return bytes.IndexByte(b, '\n') >= 0
}

// flush sends the answers that waited.
func (c *conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	out := c.out
	c.out = c.out[:0]
	return c.writeNow(out)
}

// write sends b behind the answers that waited.
func (c *conn) write(b []byte) error {
	if len(c.out) == 0 {
		return c.writeNow(b)
	}
	c.out = append(c.out, b...)
	return c.flush()
}

func (c *conn) writeNow(b []byte) error {
	_, err := c.rw.Write(b)
	return err
}

// tlsReader notes the end of TLS, which comes before the end of the connection.
type tlsReader struct{ c *conn }

func (r tlsReader) Read(p []byte) (int, error) {
	n, err := r.c.rw.Read(p)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && r.c.goneErr() == nil {
		r.c.closedTLS.Store(true)
	}
	return n, err
}

// peerGone reports whether the client is known to have left. A TLS client sends a last message
// before it closes, so there unread bytes must not hide the end.
func (c *conn) peerGone() bool {
	return socket.PeerGone(c.tcp) || c.handshake.Load() >= handshakeDone && (c.closedTLS.Load() || c.hungUp())
}

func (c *conn) hungUp() (gone bool) {
	raw, err := c.tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { gone = hungUp(fd) }) == nil && gone
}

// watchPeer returns true as soon as the client is known to have left, and false when ctx ends or it
// cannot be known.
func (c *conn) watchPeer(ctx context.Context) bool {
	if gone := socket.WatchPeer(ctx, c.tcp); gone || !c.secured {
		return gone
	}
	// Unread bytes have ended that watch.
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !c.hungUp() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// kill closes the socket from this end: with a FIN, or with a reset. The rows
// that still run end here.
func (c *conn) kill(reset bool) {
	c.mu.Lock()
	if c.dead {
		c.mu.Unlock()
		return
	}
	c.dead = true
	c.mu.Unlock()
	// Finish the rows first, so a client that sees the close finds them finished.
	gone := c.peerGone()
	c.endSession(gone)
	c.tellClosed(gone)
	if reset {
		_ = c.tcp.SetLinger(0)
	} else {
		_ = c.tcp.CloseWrite() // with unread commands, Close alone would send a reset
	}
	_ = c.tcp.Close()
}

func (c *conn) goneErr() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead {
		return net.ErrClosed
	}
	return nil
}
