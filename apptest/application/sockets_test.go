//go:build linux

package application

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestSocketsAtFindsTheClientUntilItCloses(t *testing.T) {
	for _, family := range []int{syscall.AF_INET, syscall.AF_INET6} {
		t.Run(fmt.Sprint("family ", family), func(t *testing.T) {
			server, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			require.NoError(t, err)
			defer func() { require.NoError(t, server.Close()) }()
			to := server.Addr().(*net.TCPAddr).AddrPort()
			client, err := syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
			if family == syscall.AF_INET6 && errors.Is(err, syscall.EAFNOSUPPORT) {
				t.Skip("needs IPv6")
			}
			require.NoError(t, err)
			var address syscall.Sockaddr = &syscall.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
			if family == syscall.AF_INET6 {
				address = &syscall.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
			}
			require.NoError(t, syscall.Connect(client, address))
			accepted, err := server.Accept()
			require.NoError(t, err)
			defer func() { require.NoError(t, accepted.Close()) }()
			name, err := os.Readlink(fmt.Sprint("/proc/self/fd/", client))
			require.NoError(t, err)

			// The kernel's table can leave a socket out, and other programs may use the same port.
			peer := accepted.RemoteAddr().String()
			testwait.Until(t, func() bool { return slices.Contains(socketsAt(peer), name) }, "the socket of %s", peer)
			require.NotContains(t, socketsAt(server.Addr().String()), name)
			require.NoError(t, syscall.Close(client))
			require.NotContains(t, socketsAt(peer), name)
			require.NotContains(t, socketsAt(peer), "socket:[0]")
		})
	}
}

func TestSocketsAtParsesNoOtherSocket(t *testing.T) {
	const others = 500
	for range others {
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
	}
	require.Less(t, testing.AllocsPerRun(5, func() { socketsAt("127.0.0.1:1") }), float64(others))
}
