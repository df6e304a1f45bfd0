package socket

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocalhostIsShutAndReopenedOnBothAddresses(t *testing.T) {
	l, err := Open("localhost:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	if len(l.open.sockets) < 2 {
		t.Skip("needs IPv6")
	}
	for _, addr := range []string{l.Addr().String(), strings.Replace(l.Addr().String(), "127.0.0.1", "[::1]", 1)} {
		require.NoError(t, l.Shut())
		_, err := net.Dial("tcp", addr)
		require.Error(t, err)
		require.NoError(t, l.Reopen())
		client, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		server, err := l.Accept()
		require.NoError(t, err)
		require.Equal(t, addr, server.LocalAddr().String())
		require.NoError(t, client.Close())
		require.NoError(t, server.Close())
	}
}
