package smtp

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/fakes/socket"
)

// link carries the bytes of one connection, in clear or through TLS, and knows whether the client is still there.
// Any goroutine may close it. Only one at a time may read or write.
type link struct {
	tcp    *socket.Conn
	stream net.Conn      // the socket, or TLS over it
	in     *bufio.Reader // of stream
	out    []byte        // whole answers that wait for the next one

	idleTimeout  time.Duration
	readDeadline time.Time // the one that the socket has; zero if that is unknown

	secured     atomic.Bool // stream is TLS
	tlsEnded    atomic.Bool // the client has ended its side of TLS
	closed      atomic.Bool
	beforeClose func(peerGone bool)
}

var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 4096) }}

func pooledReader(r io.Reader) *bufio.Reader {
	in := readers.Get().(*bufio.Reader)
	in.Reset(r)
	return in
}

// release gives the read buffer to the next connection.
func (l *link) release() {
	l.in.Reset(nil)
	readers.Put(l.in)
	l.in = nil
}

// extendDeadline sets the deadline for the next bytes.
func (l *link) extendDeadline() {
	now := time.Now()
	l.tcp.Waiting(now)
	l.readBy(now.Add(l.idleTimeout))
}

// readBy sets the read deadline, unless the present one is close enough: moving
// it costs more than reading a command. It may then come early by a sixteenth
// of the idle timeout.
func (l *link) readBy(t time.Time) {
	if d := t.Sub(l.readDeadline); d < 0 || d > l.idleTimeout/16 {
		_ = l.tcp.SetReadDeadline(t)
		l.readDeadline = t
	}
}

// readWithin is [link.extendDeadline] with another timeout, which is exact.
func (l *link) readWithin(timeout time.Duration) {
	now := time.Now()
	l.tcp.Waiting(now)
	l.readDeadline = now.Add(timeout)
	_ = l.tcp.SetReadDeadline(l.readDeadline)
}

// forgetDeadline is needed for [link.watchPeer], which takes the socket's deadline away.
func (l *link) forgetDeadline() { l.readDeadline = time.Time{} }

// ignoreFor reads and discards until the client leaves or the time is over.
func (l *link) ignoreFor(d time.Duration) {
	_ = l.tcp.SetReadDeadline(time.Now().Add(d))
	_, _ = io.Copy(io.Discard, l.in)
}

// moreCommands reports whether another whole command has been read already. A
// client that pipelines gets its answers in one piece then, as RFC 2920 3.2
// wants it.
func (l *link) moreCommands() bool {
	n := l.in.Buffered()
	if n == 0 || len(l.out) > 4096 {
		return false
	}
	b, _ := l.in.Peek(n)
	return bytes.IndexByte(b, '\n') >= 0
}

// queue keeps an answer until the next write or flush.
func (l *link) queue(b []byte) { l.out = append(l.out, b...) }

// flush sends the answers that waited.
func (l *link) flush() error {
	if len(l.out) == 0 {
		return nil
	}
	_, err := l.stream.Write(l.out)
	l.out = l.out[:0]
	return err
}

// write sends b behind the answers that waited.
func (l *link) write(b []byte) error {
	if len(l.out) > 0 {
		l.queue(b)
		return l.flush()
	}
	_, err := l.stream.Write(b)
	return err
}

// useTLS goes on through TLS, whose handshake is done. What the client has sent in clear behind STARTTLS must not count
// as said in TLS (CVE-2011-0411): it is dropped.
func (l *link) useTLS(secure *tls.Conn) {
	l.stream = secure
	l.secured.Store(true)
	l.in.Reset(tlsReader{l})
}

// tlsReader notes the end of TLS, which comes before the end of the connection.
type tlsReader struct{ link *link }

func (r tlsReader) Read(p []byte) (int, error) {
	n, err := r.link.stream.Read(p)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !r.link.closed.Load() {
		r.link.tlsEnded.Store(true)
	}
	return n, err
}

// endTLS ends TLS in order. A fault closes the connection without it, as a crash does.
func (l *link) endTLS() {
	if secure, ok := l.stream.(*tls.Conn); ok {
		_ = secure.CloseWrite()
	}
}

// peerGone reports whether the client is known to have left. A TLS client sends a last message
// before it closes, so there unread bytes must not hide the end.
func (l *link) peerGone() bool {
	if socket.PeerGone(l.tcp) {
		return true
	}
	return l.secured.Load() && (l.tlsEnded.Load() || l.hungUp())
}

func (l *link) hungUp() (gone bool) {
	raw, err := l.tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { gone = hungUp(fd) }) == nil && gone
}

// watchPeer returns true as soon as the client is known to have left, and false when ctx ends or it
// cannot be known.
func (l *link) watchPeer(ctx context.Context) bool {
	if gone := socket.WatchPeer(ctx, l.tcp); gone || !l.secured.Load() {
		return gone
	}
	// Unread bytes have ended that watch.
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !l.hungUp() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// drop closes the socket from this end, with a FIN.
func (l *link) drop() {
	if l.beginClose() {
		_ = l.tcp.CloseWrite() // with unread commands, Close alone would send a reset
		_ = l.tcp.Close()
	}
}

// reset closes the socket from this end, with a RST.
func (l *link) reset() {
	if l.beginClose() {
		_ = l.tcp.SetLinger(0)
		_ = l.tcp.Close()
	}
}

// beginClose returns false to all callers but the first.
func (l *link) beginClose() bool {
	if l.closed.Swap(true) {
		return false
	}
	l.beforeClose(l.peerGone())
	return true
}

// err is [net.ErrClosed] once this end has closed the socket.
func (l *link) err() error {
	if l.closed.Load() {
		return net.ErrClosed
	}
	return nil
}
