//go:build postfix

package postfixtest

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// listener is a server that can stop, which closes its connections, and start again at the same address.
type listener struct {
	t    *testing.T
	addr string
	// serve handles one connection, which is closed when it returns or ctx ends.
	serve func(ctx context.Context, conn *net.TCPConn)

	socket  *net.TCPListener
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newListener(t *testing.T, serve func(context.Context, *net.TCPConn)) *listener {
	l := &listener{t: t, addr: newAddr(), serve: serve}
	l.start()
	t.Cleanup(l.stop)
	return l
}

func (l *listener) start() {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false) // such a socket takes no filter, which the firewall needs
	socket, err := config.Listen(l.t.Context(), "tcp", l.addr)
	require.NoError(l.t, err)
	l.socket = socket.(*net.TCPListener)
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.running.Go(func() {
		for {
			conn, err := l.socket.AcceptTCP()
			if err != nil {
				return
			}
			l.running.Go(func() {
				served, done := context.WithCancel(ctx)
				defer done()
				context.AfterFunc(served, func() { _ = conn.Close() })
				l.serve(served, conn)
			})
		}
	})
}

func (l *listener) stop() {
	_ = l.socket.Close() // it may be stopped already
	l.cancel()
	l.running.Wait()
}

func (l *listener) restart() {
	l.stop()
	l.start()
}

// serveMilter lets every email pass. A packet of the milter protocol is its length, a letter and the letter's data.
func serveMilter(_ context.Context, conn *net.TCPConn) {
	for {
		var length uint32
		if binary.Read(conn, binary.BigEndian, &length) != nil || length == 0 {
			return
		}
		packet := make([]byte, length)
		if _, err := io.ReadFull(conn, packet); err != nil {
			return
		}
		response := []byte{'c'} // continue
		switch packet[0] {
		case 'O': // options: version 6, no changes to the email, and every step
			response = []byte{'O', 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 0}
		case 'D', 'A': // macros, abort
			continue
		case 'Q': // quit
			return
		}
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...)); err != nil {
			return
		}
	}
}

// policy is a policy service that objects to no recipient.
type policy struct {
	*listener
	delay atomic.Int64 // a time.Duration before each response
}

func newPolicy(t *testing.T) *policy {
	p := &policy{}
	p.listener = newListener(t, p.respond)
	return p
}

func (p *policy) respond(ctx context.Context, conn *net.TCPConn) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if lines.Text() != "" { // an empty line ends a request
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(p.delay.Load())):
		}
		if _, err := io.WriteString(conn, "action=dunno\n\n"); err != nil {
			return
		}
	}
}
