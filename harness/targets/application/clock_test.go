//go:build linux

package application

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
