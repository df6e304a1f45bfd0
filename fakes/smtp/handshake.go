package smtp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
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

// FailedHandshakes lists the first of them, then the handshakes that have not ended yet: a client
// that speaks no TLS waits for a greeting, and the server waits for the client.
func (s *Server) FailedHandshakes() []FailedHandshake {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.failed)
	for c := range s.conns {
		if c.tlsFirst && c.handshake.Load() == handshakeBegun {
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
		if c.handshake.Load() == handshakeBegun && c.isSilent() && !c.mayBeProbe() {
			causes = append(causes, awaitsGreeting)
		}
	}
	return causes
}

func (c *conn) isSilent() bool { return c.tlsFirst && !c.heard.Load() }

func (c *conn) mayBeProbe() bool {
	return c.isSilent() && time.Duration(c.srv.Now()-c.since) < maxProbe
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

func (c *conn) failHandshake(cause string) {
	c.handshake.Store(handshakeNone)
	c.mu.Lock()
	c.tlsFailure = cause
	c.mu.Unlock()
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	if len(c.srv.failed) < failedKept {
		c.srv.failed = append(c.srv.failed, FailedHandshake{c.LocalAddr().String(), c.verb == "STARTTLS", cause})
	}
}

// The states of a connection's handshake.
const (
	handshakeNone int32 = iota
	handshakeBegun
	handshakeDone
	handshakeUsed // a command came through TLS
)

func (c *conn) offersTLS() bool { return c.srv.opt.TLS != nil && !c.srv.opt.NoSTARTTLS && !c.secured }

// secure takes the connection into TLS, or closes it.
func (c *conn) secure() error {
	secure := tls.Server(handshakeConn{c.tcp, &c.heard}, c.srv.opt.TLS)
	c.extendDeadline()
	c.handshake.Store(handshakeBegun)
	if err := secure.Handshake(); err != nil {
		if serverCloses := c.goneErr() != nil; !serverCloses && !c.mayBeProbe() {
			c.failHandshake(c.handshakeCause(err))
		}
		c.kill(false)
		return fmt.Errorf("TLS handshake: %w", err)
	}
	c.handshake.Store(handshakeDone)
	c.rw, c.secured = secure, true
	c.br.Reset(tlsReader{c})
	return nil
}

func (c *conn) handshakeCause(err error) string {
	var plain tls.RecordHeaderError
	switch {
	case c.isSilent():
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

// beginsWithTLS closes a connection whose first bytes are a TLS handshake, and no command.
func (c *conn) beginsWithTLS() bool {
	const handshakeRecord = 22 // RFC 8446 5.1
	if first, err := c.br.Peek(1); err != nil || first[0] != handshakeRecord {
		return false
	}
	c.failHandshake("the client began with TLS, but this port begins without it")
	c.kill(false)
	return true
}

// endTLS ends TLS in order. A fault closes the connection without it, as a crash does.
func (c *conn) endTLS() {
	secure, ok := c.rw.(*tls.Conn)
	if !ok {
		return
	}
	// Node, Ruby and PHP check a certificate, or its names, only after the handshake.
	if c.handshake.Load() == handshakeDone && c.closedTLS.Load() && len(c.record().Rules) == 0 {
		c.failHandshake("the client closed the connection when it had seen the certificate")
	}
	_ = secure.CloseWrite()
}
