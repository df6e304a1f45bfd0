//go:build linux

package application

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// lifeOf is a life that only has a PID.
type lifeOf struct {
	life
	pid int
}

func (l lifeOf) PID() int { return l.pid }

func TestTheOwnerIsFoundAmongConnectionsWithTheSamePort(t *testing.T) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
		return errors.Join(err, failed)
	}}
	var holders []*Process
	for range 2 {
		server, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = server.Close() })
		conn, err := dialer.DialContext(t.Context(), "tcp", server.Addr().String())
		require.NoError(t, err)
		dialer.LocalAddr = conn.LocalAddr()
		socket, err := conn.(*net.TCPConn).File()
		require.NoError(t, err)
		cmd := exec.CommandContext(t.Context(), "sleep", "600")
		cmd.ExtraFiles = []*os.File{socket}
		require.NoError(t, errors.Join(cmd.Start(), socket.Close(), conn.Close()))
		t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
		holders = append(holders, &Process{life: lifeOf{pid: cmd.Process.Pid}})
	}
	for _, want := range holders { // the other one is a stranger
		got, _ := (&Supervisor{processes: []*Process{want}}).Owner(dialer.LocalAddr.String())
		require.Same(t, want, got)
	}
}
