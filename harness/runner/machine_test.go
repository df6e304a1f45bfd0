package runner

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Whatever else the machine does, the time of a child is the run's own.
func TestLoadOfAChildIsTheRunsOwn(t *testing.T) {
	t.Parallel()
	child := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
	require.NoError(t, child.Start())
	defer func() { _ = child.Wait() }() // killed
	defer func() { _ = child.Process.Kill() }()
	before := readMachine(nil)
	require.Eventually(t, func() bool {
		now := readMachine(nil)
		return now.since(before).Own >= 0.3
	}, time.Minute, 50*time.Millisecond)
}

func TestLoadOfOthersIsWhatRemains(t *testing.T) {
	t.Parallel()
	before := machineReading{at: 1e9, busy: 10 * time.Second, own: map[int]time.Duration{1: 4 * time.Second}}
	now := machineReading{at: 3e9, busy: 14 * time.Second, own: map[int]time.Duration{1: 5 * time.Second}}
	m := now.since(before)
	require.InDelta(t, 2, m.Seconds, 1e-9)
	require.InDelta(t, 1, m.Own, 1e-9)
	require.InDelta(t, 3, m.Others, 1e-9)
	// The figures of a child are missing for a moment when it ends.
	ended := machineReading{at: 4e9, busy: 15 * time.Second, own: map[int]time.Duration{1: time.Second}}
	require.Zero(t, ended.since(now).Own)
	require.InDelta(t, 1, ended.since(now).Others, 1e-9)
}

func TestLoadOfARestartedContainerIsTheRunsOwn(t *testing.T) {
	t.Parallel()
	before := machineReading{at: 1e9, busy: 10 * time.Second, own: map[int]time.Duration{1: 4 * time.Second, 2: 9 * time.Second}}
	now := machineReading{at: 3e9, busy: 14 * time.Second, own: map[int]time.Duration{1: 5 * time.Second, 3: time.Second}}
	m := now.since(before)
	require.InDelta(t, 2, m.Own, 1e-9)
	require.InDelta(t, 2, m.Others, 1e-9)
}
