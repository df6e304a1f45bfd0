//go:build postfix

package postfixtest

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"
)

// forgetting is what a firewall does with the packets of a connection that it has forgotten.
type forgetting int

const (
	dropping forgetting = iota + 1
	resetting
)

// firewall is a TCP proxy in front of Postfix.
type firewall struct {
	*listener
	target string

	mu      sync.Mutex
	mode    forgetting // 0: it forgets nothing
	clients map[*net.TCPConn]*flow
}

// flow is the state of one connection.
type flow struct {
	// idleSince is when the server last replied, in Unix nanoseconds. It is 0 while the client waits for a reply.
	idleSince atomic.Int64
	forgotten atomic.Bool
}

func newFirewall(t *testing.T, target string) *firewall {
	f := &firewall{target: target, clients: map[*net.TCPConn]*flow{}}
	f.listener = newListener(t, f.relay)
	return f
}

// forget makes the firewall forget each connection that is idle for [shortIdle], from now on.
func (f *firewall) forget(mode forgetting) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mode = mode
}

func (f *firewall) block()   { f.eachSocket(dropPackets) }
func (f *firewall) unblock() { f.eachSocket(passPackets) }

func (f *firewall) eachSocket(change func(fd int) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.control(f.socket, change)
	for client := range f.clients {
		f.control(client, change)
	}
}

func (f *firewall) relay(ctx context.Context, client *net.TCPConn) {
	server, err := net.Dial("tcp", f.target)
	if err != nil {
		return
	}
	state := &flow{}
	f.mu.Lock()
	f.clients[client] = state
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.clients, client)
	}()

	ctx, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(ctx, func() { _ = server.Close() })
	f.running.Go(func() {
		defer end()
		copyWhile(client, server, func() bool {
			state.idleSince.Store(time.Now().UnixNano())
			return true
		})
	})
	f.running.Go(func() {
		defer end()
		copyWhile(server, client, func() bool {
			state.idleSince.Store(0)
			return !state.forgotten.Load()
		})
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(200 * time.Millisecond):
			f.forgetIfIdle(client, state)
		}
	}
}

func (f *firewall) forgetIfIdle(client *net.TCPConn, state *flow) {
	f.mu.Lock()
	defer f.mu.Unlock()
	since := state.idleSince.Load()
	isIdle := since != 0 && time.Since(time.Unix(0, since)) >= shortIdle
	if f.mode == 0 || !isIdle || state.forgotten.Load() {
		return
	}
	state.forgotten.Store(true)
	_ = client.SetLinger(0) // the close after the client's next bytes is a reset
	if f.mode == dropping {
		f.control(client, dropPackets)
	}
}

// copyWhile asks pass before it passes on what it has read.
func copyWhile(to, from net.Conn, pass func() bool) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil || !pass() {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// control changes a socket, unless it was closed meanwhile.
func (f *firewall) control(socket syscall.Conn, change func(fd int) error) {
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { assert.NoError(f.t, change(int(fd))) })
	}
	if !errors.Is(err, net.ErrClosed) {
		assert.NoError(f.t, err)
	}
}

// dropPackets lets the kernel discard all that arrives for a socket. If the proxy only stopped reading, the client
// would still get acknowledgements.
func dropPackets(fd int) error { return keepBytes(fd, 0) }

func passPackets(fd int) error { return keepBytes(fd, 1<<30) }

// keepBytes attaches a socket filter that keeps at most so many bytes of each packet.
func keepBytes(fd int, n uint32) error {
	program := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: n}}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
}
