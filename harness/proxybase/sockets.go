// Package proxybase has what the proxies of the harness share with those of "mailproof test": their sockets, and
// the messages of Kafka.
package proxybase

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	dialTimeout = 5 * time.Second
	// acceptPause is the wait after a failed accept, as when the process has no descriptor left.
	acceptPause = 50 * time.Millisecond
)

// Accept serves each connection in a goroutine of all, until the listener is closed.
func Accept(l net.Listener, all *sync.WaitGroup, serve func(client net.Conn)) {
	all.Go(func() {
		for {
			client, err := l.Accept()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				time.Sleep(acceptPause)
			default:
				all.Go(func() { serve(client) })
			}
		}
	})
}

// Dial connects a proxy to its server.
func Dial(ctx context.Context, server string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", server)
}

// Reset closes a connection at once: the other end reads "connection reset by peer".
func Reset(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails on a socket that is closed already
	}
	_ = c.Close()
}

// AddrPort returns one end of a connection. That of a Unix socket is zero.
func AddrPort(a net.Addr) netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed
}
