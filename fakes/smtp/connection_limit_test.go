package smtp_test

import (
	"bufio"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestAConnectionOverTheLimitIsReset(t *testing.T) {
	t.Parallel()
	srv := start(t, smtp.Options{MaxConnections: 1, OverLimit: "reset"})
	served := raw(t, srv.Addr())
	nc, err := net.Dial("tcp", srv.Addr())
	if err == nil {
		defer func() { _ = nc.Close() }()
		require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.ReadAll(nc)
	}
	require.ErrorIs(t, err, syscall.ECONNRESET)
	served.cmd("NOOP", "250")
}

func TestConnectionsOverTheLimitWaitInSilence(t *testing.T) {
	t.Parallel()
	srv := start(t, smtp.Options{MaxConnections: 1, OverLimit: "silence"})
	requireSilence := func(c *rawClient) {
		require.NoError(t, c.nc.SetDeadline(time.Now().Add(100*time.Millisecond)))
		_, err := c.br.Peek(1)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.NoError(t, c.nc.SetDeadline(time.Now().Add(time.Minute)))
	}
	waiting := func() *rawClient {
		nc, err := net.Dial("tcp", srv.Addr())
		require.NoError(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		c := &rawClient{t, nc, bufio.NewReader(nc)}
		requireSilence(c)
		return c
	}
	served := raw(t, srv.Addr())
	gaveUp, first, second := waiting(), waiting(), waiting()
	waiting() // it must not keep the server from closing
	require.NoError(t, gaveUp.nc.Close())
	require.Eventually(t, func() bool { return len(srv.Sessions()) == 1 }, time.Minute, 10*time.Millisecond)
	require.Equal(t, []string{smtp.RuleConnections}, srv.Sessions()[0].Rules)

	served.cmd("QUIT", "221")
	first.expect("220")
	requireSilence(second)
	srv.LimitConnections(2)
	second.expect("220")
}

func TestAnUnknownOverLimitIsAnError(t *testing.T) {
	t.Parallel()
	_, err := smtp.Start(smtp.Options{OverLimit: "drop"})
	require.ErrorContains(t, err, "421, reset, silence")
}
