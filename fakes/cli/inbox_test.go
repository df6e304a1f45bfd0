package cli

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheInboxStartsAsMailpitDoesAndFlagsComeFirst(t *testing.T) {
	t.Setenv("MP_SMTP_BIND_ADDR", "127.0.0.1:0")
	t.Setenv("MP_MAX_MESSAGES", "7")
	t.Setenv("MP_WEBROOT", "other")
	t.Setenv("MP_DATABASE", "x.db")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := execute(ctx, w, "inbox", "--listen", "127.0.0.1:0", "--provider-port", "0", "--max-messages", "9",
			"--webroot", "mail", "--smtp-auth-accept-any", "--smtp-require-tls=false", "--max-age=3d")
		_ = w.Close()
		done <- err
	}()
	var printed, addr string
	for lines := bufio.NewScanner(r); addr == "" && lines.Scan(); {
		printed += lines.Text() + "\n"
		_, addr, _ = strings.Cut(lines.Text(), "[http] accessible via http://")
	}
	for _, want := range []string{"warning: MP_DATABASE is ignored", "warning: MP_MAX_AGE is ignored", "newest 9 messages", "postmark  http://127.0.0.1:", "/mail/\n"} {
		require.Contains(t, printed, want)
	}
	t.Setenv("MP_UI_BIND_ADDR", strings.TrimSuffix(addr, "/mail/"))
	require.NoError(t, execute(t.Context(), io.Discard, "inbox", "readyz", "--webroot=mail"))
	var unhealthy Verdict
	require.ErrorAs(t, execute(t.Context(), io.Discard, "inbox", "readyz"), &unhealthy)
	require.Equal(t, 1, unhealthy.Code)
	stop()
	require.NoError(t, <-done)
}

func TestTheInboxRefusesLimitsOutOfRange(t *testing.T) {
	for _, flag := range []string{"--max-messages=-1", "--keep-bodies=0", "--max-size=0", "--provider-port=65531"} {
		err := execute(t.Context(), io.Discard, "inbox", "--smtp=127.0.0.1:0", "--http=127.0.0.1:0", "--provider-port=0", flag)
		require.ErrorContains(t, err, "want a number from", flag)
	}
}
