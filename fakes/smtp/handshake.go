package smtp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// FailedHandshake is a connection on which TLS did not come about. It has no row in the ledger.
type FailedHandshake struct {
	// Addr is the server's end of the connection.
	Addr string
	// STARTTLS is true if the client began with that command.
	STARTTLS bool
	Cause    string
}

// failedKept bounds the failed handshakes in memory.
const failedKept = 1000

// failedHandshakes are the first of a server.
type failedHandshakes struct {
	mu   sync.Mutex
	kept []FailedHandshake
}

func (f *failedHandshakes) add(failed FailedHandshake) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.kept) < failedKept {
		f.kept = append(f.kept, failed)
	}
}

func (f *failedHandshakes) list() []FailedHandshake {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.kept)
}

// FailedHandshakes lists the first of them, then the handshakes that have not ended yet: a client
// that speaks no TLS waits for a greeting, and the server waits for the client.
func (s *Server) FailedHandshakes() []FailedHandshake {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.failedHandshakes.list()
	for c := range s.conns {
		if c.handshake.implicit && c.handshake.running.Load() {
			all = append(all, FailedHandshake{Addr: c.LocalAddr().String(), Cause: "the client has not finished it, and may wait for a greeting without TLS"})
		}
	}
	return all
}

// maxProbe is how long a silent client of a port with implicit TLS is taken for a probe of that port.
const maxProbe = 2 * time.Second

const awaitsGreeting = "the client waited for a greeting without TLS, but this port begins with it"

// stalledHandshakes has a cause for each client that is no probe, and still waits for a greeting without TLS.
func (s *Server) stalledHandshakes() (causes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if h := &c.handshake; h.running.Load() && h.isSilent() && !h.mayBeProbe() {
			causes = append(causes, awaitsGreeting)
		}
	}
	return causes
}

// handshake takes one connection into TLS, and says why if that fails.
type handshake struct {
	opt      *Options
	failures *failedHandshakes
	now      func() int64
	peer     *peer
	link     *link

	implicit bool        // TLS begins with the first byte
	starttls bool        // it began with that command
	running  atomic.Bool // it has begun, and has neither succeeded nor been reported as failed
	heard    atomic.Bool // the client has sent something in it
	unused   bool        // it has succeeded, and no command has come through TLS yet
	failure  string
}

// offered reports whether the client may send STARTTLS.
func (h *handshake) offered() bool {
	return h.opt.TLS != nil && !h.opt.NoSTARTTLS && !h.link.secured.Load()
}

// run takes the connection into TLS, or closes it.
func (h *handshake) run() error {
	secure := tls.Server(handshakeConn{h.link.tcp, &h.heard}, h.opt.TLS)
	h.link.extendDeadline()
	h.starttls = !h.implicit
	h.running.Store(true)
	if err := secure.Handshake(); err != nil {
		if serverCloses := h.link.err() != nil; !serverCloses && !h.mayBeProbe() {
			h.fail(h.causeOf(err))
		}
		h.link.drop()
		return fmt.Errorf("TLS handshake: %w", err)
	}
	h.running.Store(false)
	h.unused = true
	h.link.useTLS(secure)
	return nil
}

// handshakeConn notes whether the client has sent anything.
type handshakeConn struct {
	net.Conn
	heard *atomic.Bool
}

func (h handshakeConn) Read(p []byte) (int, error) {
	n, err := h.Conn.Read(p)
	if n > 0 {
		h.heard.Store(true)
	}
	return n, err
}

func (h *handshake) isSilent() bool { return h.implicit && !h.heard.Load() }

func (h *handshake) mayBeProbe() bool {
	return h.isSilent() && time.Duration(h.now()-h.peer.since) < maxProbe
}

func (h *handshake) causeOf(err error) string {
	var plain tls.RecordHeaderError
	switch {
	case h.isSilent():
		return awaitsGreeting
	case errors.As(err, &plain):
		return "the client speaks no TLS"
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return "the client closed the connection, perhaps because it distrusts the certificate"
	case strings.HasSuffix(err.Error(), "bad record MAC"): // with TLS 1.3, OpenSSL does not encrypt its alert
		return err.Error() + ", which usually means that the client distrusts the certificate"
	}
	return err.Error()
}

// closeIfUnasked closes a connection without TLS whose next bytes are a handshake, and no command.
func (h *handshake) closeIfUnasked() (closed bool) {
	const handshakeRecord = 22 // RFC 8446 5.1
	if h.link.secured.Load() {
		return false
	}
	if first, err := h.link.in.Peek(1); err != nil || first[0] != handshakeRecord {
		return false
	}
	h.fail("the client began with TLS, but this port begins without it")
	h.link.drop()
	return true
}

// failIfAbandoned reports a client that has left without a command after the handshake. Node, Ruby and PHP check a
// certificate, or its names, only then.
func (h *handshake) failIfAbandoned() {
	if h.unused && h.link.tlsEnded.Load() {
		h.fail("the client closed the connection when it had seen the certificate")
	}
}

func (h *handshake) fail(cause string) {
	h.running.Store(false)
	h.failure = cause
	h.failures.add(FailedHandshake{h.link.tcp.LocalAddr().String(), h.starttls, cause})
}
