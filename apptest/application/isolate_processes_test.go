//go:build linux

package application

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"mailproof/harness/infra/guardian"
	"mailproof/internal/testwait"
)

func childrenOf(t *testing.T, parent int) (children []procfs.ProcStat) {
	t.Helper()
	all, err := procfs.AllProcs()
	require.NoError(t, err)
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.PPID == parent {
			children = append(children, stat)
		}
	}
	return children
}

// pidFile waits until a command has written one to $RUN_DIR.
func pidFile(t *testing.T, s *System, name string) (pid int) {
	t.Helper()
	testwait.Until(t, func() bool {
		text, _ := os.ReadFile(filepath.Join(s.Workspace.runDir(), name))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid != 0
	}, "the pid file %s is written", name)
	return pid
}

// awaitOrphan returns the one process that the sandbox's init has adopted.
func awaitOrphan(t *testing.T, s *System) procfs.Proc {
	t.Helper()
	var orphans []procfs.ProcStat
	testwait.Until(t, func() bool {
		orphans = childrenOf(t, s.Shell.commands.Init())
		return len(orphans) == 1 && orphans[0].Comm == "sleep"
	}, "the daemon has left its parent")
	p, err := procfs.NewProc(orphans[0].PID)
	require.NoError(t, err)
	return p
}

func TestProcessesOfTheMachineAreOutOfReach(t *testing.T) {
	if !isolate(t) {
		return
	}
	developers := exec.CommandContext(t.Context(), "sleep", "600")
	require.NoError(t, developers.Start())
	t.Cleanup(func() { _ = developers.Wait() }) // the end of the test has killed it
	f := loadIn(t, "services: [redis]", texts{"worker.pid": strconv.Itoa(developers.Process.Pid)})
	f.Prepare = "! kill $(cat worker.pid)"
	s, end, err := startIn(t, f)
	require.NoError(t, err)
	defer end()
	for _, pid := range []int{developers.Process.Pid, s.services.servers[0].process.PID(), s.Shell.machine.guardian.PID(), os.Getpid()} {
		require.NoError(t, s.Shell.Run(t.Context(), "order", fmt.Sprintf("! kill -0 %d && test ! -e /proc/%[1]d", pid)))
	}
	seen, err := s.Shell.Output(t.Context(), `for dir in /proc/[0-9]*; do read name < $dir/comm; echo $name; done`)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"mailproof-init", "sh"}, strings.Fields(seen))
	require.False(t, guardian.Ended(developers.Process.Pid))
}

func TestProcessesOfARunReachEachOther(t *testing.T) {
	if !isolate(t) {
		return
	}
	s, end, err := startIn(t, loadIn(t, `processes: {worker: {run: 'echo $$ > $RUN_DIR/pid; exec sleep 600', again: 1h}}`, nil))
	require.NoError(t, err)
	defer end()
	worker := s.Supervisor.Processes()[0].current()
	require.Equal(t, pidFile(t, s, "pid"), pidInRun(worker.PID()))
	// A pid file from a container says 1.
	require.NoError(t, s.Shell.Run(t.Context(), "order", "set -e; for signal in TERM INT HUP QUIT USR2 KILL STOP; do kill -$signal 1; done"))
	require.NoError(t, s.Shell.Run(t.Context(), "order", "kill -USR1 $(cat $RUN_DIR/pid)"))
	require.Equal(t, unix.SIGUSR1, worker.Exit().Status.Signal())
	require.NoError(t, s.Shell.Run(t.Context(), "order", "true"))
}

func TestProcessesThatDetachArePausedKilledAndReaped(t *testing.T) {
	if !isolate(t) {
		return
	}
	s, end, err := startIn(t, loadIn(t, `processes: {worker: {run: '(setsid sleep 600 &); exec sleep 600', again: 1h}}`, nil))
	require.NoError(t, err)
	worker, daemon := s.Supervisor.Processes()[0], awaitOrphan(t, s)
	require.NoError(t, worker.Pause(t.Context()))
	testwait.Until(t, func() bool { stat, _ := daemon.Stat(); return stat.State == "T" }, "the daemon is paused")
	require.NoError(t, worker.Kill(t.Context()))
	require.True(t, guardian.Ended(daemon.PID))
	testwait.Until(t, func() bool { return len(childrenOf(t, s.Shell.commands.Init())) == 0 }, "no zombie is left")

	require.NoError(t, s.Shell.Run(t.Context(), "order", "setsid sleep 600 &"))
	daemon = awaitOrphan(t, s)
	end()
	require.True(t, guardian.Ended(daemon.PID), "it ends with the run")
}

func TestProcessesEndWithAGuardianThatIsKilled(t *testing.T) {
	if !isolate(t) {
		return
	}
	f := loadIn(t, `processes: {worker: '(setsid sleep 600 &); exec sleep 600'}`, nil)
	m, err := Open(t.Context(), f, t.TempDir(), nil)
	require.NoError(t, err)
	s, err := m.Start(t.Context(), f, "run", t.TempDir(), 1, 1)
	require.NoError(t, err)
	pids := []int{awaitOrphan(t, s).PID, s.Supervisor.Processes()[0].current().PID()}
	require.NoError(t, unix.Kill(m.guardian.PID(), unix.SIGKILL))
	testwait.Until(t, func() bool { return !slices.ContainsFunc(pids, func(pid int) bool { return !guardian.Ended(pid) }) }, "they have ended")
	require.ErrorIs(t, errors.Join(s.Close(t.Context()), m.Close(t.Context())), guardian.ErrGone)
}

func TestProcessesAreTheRunsOwnForAUserWhoIsNotRoot(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("the other tests run as such a user")
	}
	runAs(t, 4321, "^TestProcesses(Of|That|End)")
}

// WSL mounts it with noatime, and a container covers some of its entries.
func TestProcOfTheRunIsMountedAsTheMachinesIs(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can make the mounts of a machine")
	}
	if !isolate(t) {
		return
	}
	for _, flag := range []uintptr{unix.MS_NOATIME, unix.MS_STRICTATIME} {
		require.NoError(t, unix.Mount("", "/proc", "", unix.MS_REMOUNT|unix.MS_BIND|flag, ""))
		runAs(t, 4321, "^TestProcessesOfARun")
	}
	require.NoError(t, unix.Mount(os.DevNull, "/proc/version", "", unix.MS_BIND, ""))
	f := loadIn(t, "", nil)
	require.Empty(t, runOnce(t, savingMachine(t, f), f, "cat /proc/version"))
}
