package httpserver

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// startInMemory starts a server with its real timeouts for a synctest bubble, whose clock stands still while anything
// waits for a socket.
func startInMemory(t *testing.T, cfg Config) *site {
	t.Helper()
	s := listen(t, cfg)
	pipes := &pipeListener{addr: s.listener.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	require.NoError(t, s.listener.Close())
	s.listener.Listener = pipes
	return serve(t, s, pipes.dial)
}

// pipeListener accepts connections in memory.
type pipeListener struct {
	addr    net.Addr
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- pipeConn{server, l.addr}:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

// pipeConn seems to come from this machine, so it needs no token.
type pipeConn struct {
	net.Conn
	remote net.Addr
}

func (c pipeConn) RemoteAddr() net.Addr { return c.remote }
func (c pipeConn) CloseWrite() error    { return c.Close() }
