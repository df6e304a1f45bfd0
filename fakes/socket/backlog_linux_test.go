package socket

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A client may have sent a whole request before the server accepts its connection. If Shut reset that connection,
// the client could not know the outcome, and the ledger would not show why.
func TestShutKeepsConnectionsThatAreNotAcceptedYet(t *testing.T) {
	const clients = 20
	for _, addr := range []string{"127.0.0.1:0", "localhost:0"} {
		l, err := Open(addr)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		watchdog := time.AfterFunc(20*time.Second, func() { _ = l.Close() })
		t.Cleanup(func() { watchdog.Stop() })
		for range clients {
			client, err := net.Dial("tcp", l.Addr().String())
			require.NoError(t, err)
			_, err = io.WriteString(client, "request")
			require.NoError(t, err)
			require.NoError(t, client.Close())
		}

		require.NoError(t, l.Shut())
		_, err = net.Dial("tcp", l.Addr().String())
		require.ErrorContains(t, err, "refused")
		for range clients {
			server, err := l.Accept()
			require.NoError(t, err, "a connection was lost")
			request, err := io.ReadAll(server)
			require.NoError(t, err)
			require.Equal(t, "request", string(request))
			require.NoError(t, server.Close())
		}
	}
}
