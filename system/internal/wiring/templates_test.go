package wiring_test

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/monolith"
	"mailproof/system/notify"
	"mailproof/system/notify/config"
)

// The port is taken, so each program ends before it needs a server.
func TestBothProgramsWarnOfAPlaceholderAtTheirStart(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "hello.en.txt"), []byte(`{{define "subject"}}Hi *|FNAME|*{{end}}{{define "body"}}Text{{end}}`), 0o644))
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = taken.Close() }()
	for prefix, err := range check(t, "TEMPLATES="+dir+";HTTP_ADDR="+taken.Addr().String()) {
		require.NoError(t, err, prefix)
	}

	var ofNotifyd, ofMonolithd bytes.Buffer
	notifydConfig, err := config.Load()
	require.NoError(t, err)
	require.ErrorContains(t, notify.Run(t.Context(), notifydConfig, slog.New(slog.NewTextHandler(&ofNotifyd, nil))), "HTTP_ADDR")
	require.Regexp(t, `level=WARN .*hello.en.txt:1: .*FNAME`, ofNotifyd.String())

	monolithdConfig, err := monolith.Load(nil)
	require.NoError(t, err)
	service, err := monolith.New(monolithdConfig, slog.New(slog.NewTextHandler(&ofMonolithd, nil)))
	require.NoError(t, err)
	require.ErrorContains(t, service.Run(t.Context()), "HTTP_ADDR")
	require.Regexp(t, `level=WARN .*hello.en.txt:1: .*FNAME`, ofMonolithd.String())
}
