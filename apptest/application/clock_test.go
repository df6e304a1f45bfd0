//go:build linux

package application

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestClockIsAheadAndSleepStillWorks(t *testing.T) {
	c, err := newClock()
	require.NoError(t, err)
	if _, missing := exec.LookPath("python3"); c == nil || missing != nil {
		t.Skip("needs libfaketime and python3")
	}
	require.NoError(t, c.Set(48*time.Hour))
	cmd := exec.CommandContext(t.Context(), "python3", "-c",
		`import os, threading, time; time.sleep(0.01); threading.Event().wait(0.01); print(int(time.time()), "FAKETIME_SHARED" in os.environ)`)
	cmd.Env = append(os.Environ(), c.list()...)
	before := time.Now()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	seconds, shared, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	seen, err := strconv.ParseInt(seconds, 10, 64)
	require.NoError(t, err, "%s", out)
	require.WithinRange(t, time.Unix(seen, 0).Add(-48*time.Hour), before.Add(-time.Second), time.Now())
	require.Equal(t, "False", shared, "a killed process would leave files in /dev/shm")
	require.NoError(t, c.close())
	require.NoDirExists(t, c.dir)
}

// A cron job may be seen only once, and on a busy machine that can be before it has loaded its libraries.
func TestAProgramThatIsStillLoadingSaysNothingAboutItsClock(t *testing.T) {
	c, err := newClock()
	require.NoError(t, err)
	if c == nil {
		t.Skip("needs libfaketime")
	}
	t.Cleanup(func() { require.NoError(t, c.close()) })
	for _, preloaded := range []string{c.library(), ""} {
		fifo := filepath.Join(t.TempDir(), "fifo") // the dynamic loader waits while it reads this
		require.NoError(t, syscall.Mkfifo(fifo, 0o600))
		cmd := exec.CommandContext(t.Context(), "sleep", "600")
		cmd.Env = append(c.list(), "LD_PRELOAD="+fifo+" "+preloaded)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		p, err := procfs.NewProc(cmd.Process.Pid)
		require.NoError(t, err)
		writer, err := os.OpenFile(fifo, os.O_WRONLY, 0)
		require.NoError(t, err)

		follows, known := c.followedBy(p)
		require.False(t, known)

		require.NoError(t, writer.Close())
		testwait.Until(t, func() bool {
			follows, known = c.followedBy(p)
			return known
		}, "the program is loaded")
		require.Equal(t, preloaded != "", follows)
	}
}
