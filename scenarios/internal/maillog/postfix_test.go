//go:build postfix

package maillog

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPostfixLogsTheSameLines(t *testing.T) {
	file, err := os.Open(os.Getenv("POSTFIX_LOG"))
	require.NoError(t, err, "run it with: make postfix")
	defer func() { _ = file.Close() }()
	want := transcript(t, "127.0.0.1:"+os.Getenv("POSTFIX_PORT"), func() []byte {
		lines, err := io.ReadAll(file)
		require.NoError(t, err)
		return lines
	})
	title := "# The log of Postfix " + os.Getenv("POSTFIX_VERSION") + " for dialogues_test.go, written by make postfix.\n"
	require.NoError(t, os.WriteFile(recorded, []byte(title+want), 0o644))

	server, log := startFake(t)
	require.Equal(t, want, transcript(t, server.Addr(), log.takeAll))
}
