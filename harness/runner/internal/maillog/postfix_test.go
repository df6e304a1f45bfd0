//go:build postfix

package maillog

import (
	"io"
	"os"
	"testing"
	"time"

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

func TestPostfixLogsAtTheSameMoments(t *testing.T) {
	file, err := os.Open(os.Getenv("POSTFIX_LOG"))
	require.NoError(t, err, "run it with: make postfix")
	defer func() { _ = file.Close() }()
	_, err = file.Seek(0, io.SeekEnd)
	require.NoError(t, err)
	want := timeline(t, "127.0.0.1:"+os.Getenv("POSTFIX_PORT"), func(int, bool) []byte {
		time.Sleep(time.Second) // no event shows that Postfix's daemons have nothing more to log
		lines, err := io.ReadAll(file)
		require.NoError(t, err)
		return lines
	})
	title := "# When Postfix " + os.Getenv("POSTFIX_VERSION") + " logs each line for moments_test.go, written by make postfix.\n"
	require.NoError(t, os.WriteFile(recordedMoments, []byte(title+want), 0o644))
	require.Equal(t, want, fakeTimeline(t))
}
