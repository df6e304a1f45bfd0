package runner

import (
	"bufio"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/proctime"
)

const spin = "while :; do :; done"

// awaitCPUTime waits until a process has used this much.
func awaitCPUTime(t *testing.T, pid int, least time.Duration) {
	t.Helper()
	require.Eventually(t, func() bool {
		used, err := proctime.Of(pid)
		return err == nil && used >= least
	}, time.Minute, 20*time.Millisecond)
}

// ownWhileAChildWorks returns the run's own CPU seconds from a reading until a new child has used 0.3 s.
func ownWhileAChildWorks(t *testing.T, before machineReading) float64 {
	t.Helper()
	child := exec.CommandContext(t.Context(), "sh", "-c", spin)
	require.NoError(t, child.Start())
	defer func() { _ = child.Wait() }() // killed
	defer func() { _ = child.Process.Kill() }()
	awaitCPUTime(t, child.Process.Pid, 300*time.Millisecond)
	return readMachine(before, nil).since(before).Own
}

// Whatever else the machine does, the time of a child is the run's own.
func TestLoadOfAChildIsTheRunsOwn(t *testing.T) {
	t.Parallel()
	require.GreaterOrEqual(t, ownWhileAChildWorks(t, readMachine(machineReading{}, nil)), 0.3)
}

// A killed RabbitMQ node takes the CPU time of its helpers with it. If the run's later work then counted as that of
// other programs, it would excuse every missed time limit.
// The test is not parallel, because the work of other tests would hide that.
func TestLoadIsTheRunsOwnAfterAKilledServerTookTimeWithIt(t *testing.T) {
	server := exec.CommandContext(t.Context(), "sh", "-c", "("+spin+") & echo $!; wait")
	out, err := server.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, server.Start())
	lines := bufio.NewScanner(out)
	require.True(t, lines.Scan())
	helper, err := strconv.Atoi(lines.Text())
	require.NoError(t, err)

	var before machineReading
	func() {
		defer func() { _ = syscall.Kill(helper, syscall.SIGKILL) }()
		awaitCPUTime(t, helper, 600*time.Millisecond)
		before = readMachine(machineReading{}, nil)
		require.NoError(t, server.Process.Kill())
		_ = server.Wait() // killed
	}()

	require.GreaterOrEqual(t, ownWhileAChildWorks(t, before), 0.3)
}

func TestLoadOfOthersIsWhatRemains(t *testing.T) {
	t.Parallel()
	before := machineReading{at: 1e9, busy: 10 * time.Second, own: 4 * time.Second}
	m := machineReading{at: 3e9, busy: 14 * time.Second, own: 5 * time.Second}.since(before)
	require.InDelta(t, 2, m.Seconds, 1e-9)
	require.InDelta(t, 1, m.Own, 1e-9)
	require.InDelta(t, 3, m.Others, 1e-9)
}

func TestOwnLoadIsAtMostAllCores(t *testing.T) {
	t.Parallel()
	m := machineReading{at: 2e9, busy: time.Second, own: 24 * time.Hour}.since(machineReading{})
	require.InDelta(t, 2*runtime.NumCPU(), m.Own, 1e-9)
	require.Zero(t, m.Others)
}
