//go:build linux

package standin

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThisProcessAcceptsAtAPortThatAnotherHasOpened(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	path, other := filepath.Join(t.TempDir(), "s"), exec.CommandContext(t.Context(), self)
	other.Env = []string{marker + "=" + path}
	s, err := meet(t.Context(), path, other.Start)
	require.NoError(t, err)

	l, err := s.Listen(0)
	require.NoError(t, err)
	port := l.Addr().(*net.TCPAddr).Port
	client, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port))
	require.NoError(t, err)
	accepted, err := l.Accept()
	require.NoError(t, err)
	require.Equal(t, client.LocalAddr().String(), accepted.RemoteAddr().String())
	_, err = s.Listen(uint16(port))
	require.ErrorContains(t, err, "address already in use")

	for _, c := range []interface{ Close() error }{client, accepted, l, s} {
		require.NoError(t, c.Close())
	}
	require.NoError(t, other.Wait())
}

func TestAProgramThatDoesNotStartIsAnError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := meet(ctx, filepath.Join(t.TempDir(), "s"), func() error { cancel(); return nil })
	require.ErrorContains(t, err, "did not start in a container")
}
