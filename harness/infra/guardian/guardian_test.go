package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// setup starts a guardian whose log is shown when the test fails.
func setup(t *testing.T) *Guardian {
	t.Helper()
	log := filepath.Join(t.TempDir(), "guardian.log")
	g, err := Start(t.Context(), log)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, g.Stop(context.Background()))
		if t.Failed() {
			said, _ := os.ReadFile(log)
			t.Logf("guardian: %s", said)
		}
	})
	return g
}

func TestKilledOwnerLeavesNothing(t *testing.T) {
	t.Parallel()
	tmp, value := t.TempDir(), "settled-"+strconv.Itoa(os.Getpid())
	owner, out := startOwner(t, "settled", value, tmp)
	require.True(t, out.Scan(), "the owner ended early")
	dir := out.Text()
	require.DirExists(t, dir)
	require.True(t, out.Scan(), "the owner ended early")
	id := out.Text()
	require.True(t, segmentExists(t, id))
	require.Eventually(t, func() bool {
		return len(withToken(t, value)) == 3 // the owner and two processes
	}, patience, 10*time.Millisecond, "the servers did not start: %v", withToken(t, value))

	require.NoError(t, owner.Process.Kill())
	requireNothingLeft(t, value)
	require.Eventually(t, func() bool { return !exists(dir) }, patience, 10*time.Millisecond, "the directory is left")
	require.Eventually(t, func() bool { return !segmentExists(t, id) }, patience, 10*time.Millisecond, "shared memory is left")
}

// An owner may be killed between any two steps, so it is killed at many.
func TestOwnerKilledWhileStarting(t *testing.T) {
	t.Parallel()
	for i := range 12 {
		after := time.Duration(i*i) * time.Millisecond
		t.Run(after.String(), func(t *testing.T) {
			t.Parallel()
			tmp, value := t.TempDir(), fmt.Sprintf("busy-%d-%d", os.Getpid(), i)
			owner, out := startOwner(t, "busy", value, tmp)
			require.True(t, out.Scan(), "the owner ended early")
			time.Sleep(after) // the moment is what is tested
			require.NoError(t, owner.Process.Kill())
			requireNothingLeft(t, value)
			require.Eventually(t, func() bool {
				left, err := os.ReadDir(tmp)
				return err == nil && len(left) == 0
			}, patience, 10*time.Millisecond, "directories are left")
		})
	}
}

// Ctrl-C reaches the whole foreground group of a terminal, and a supervisor
// sends SIGTERM to whatever it finds: the guardian must outlast both.
func TestOutlastsSignalsMeantForOwner(t *testing.T) {
	t.Parallel()
	g := setup(t)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		require.NoError(t, syscall.Kill(g.PID(), sig))
		_, err := g.Launch(t.Context(), sh("exit 0"))
		require.NoError(t, err, "after %v", sig)
	}
	own, err := look(g.PID())
	require.NoError(t, err)
	require.Equal(t, g.PID(), own.Session, "the guardian leads a session of its own")
}

// A signal that the guardian takes no notice of must not be ignored by servers:
// they are stopped by it.
func TestChildrenTakeSignals(t *testing.T) {
	t.Parallel()
	g := setup(t)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT} {
		p, err := g.Launch(t.Context(), Command{Path: "/bin/sleep", Args: []string{"1000"}})
		require.NoError(t, err)
		require.NoError(t, p.Signal(t.Context(), sig))
		require.NoError(t, p.Wait(t.Context()))
		require.Equal(t, sig, p.Exit().Status.Signal())
	}
}

func TestStopEndsAllAndRemovesDirectories(t *testing.T) {
	t.Parallel()
	g := setup(t)
	dir, err := g.TempDir(t.Context(), "guarded-")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data"), nil, 0o600))
	pids := filepath.Join(dir, "pids")
	p, err := g.Launch(t.Context(), sh("setsid sleep 1000 & echo $! > "+pids+".new; mv "+pids+".new "+pids+"; exec sleep 1000"))
	require.NoError(t, err)
	daemon := readPID(t, pids)
	memory, err := segment(t.Context(), g, dir)
	require.NoError(t, err)

	require.NoError(t, g.Stop(t.Context()))
	require.False(t, segmentExists(t, memory), "shared memory is left")
	require.False(t, p.Running())
	requireGone(t, daemon)
	requireGone(t, g.PID())
	require.NoDirExists(t, dir)
	require.NoError(t, g.Stop(t.Context()), "a second stop")
	_, err = g.Launch(t.Context(), sh("exit 0"))
	require.ErrorIs(t, err, ErrGone)
}

// Shared memory that is in use keeps the guardian removing for two seconds, as a slow disk does.
func TestStopWaitsForASlowRemoval(t *testing.T) {
	t.Parallel()
	g := setup(t)
	memory, err := segment(t.Context(), g, t.TempDir())
	require.NoError(t, err)
	id, err := strconv.Atoi(memory)
	require.NoError(t, err)
	used, err := unix.SysvShmAttach(id, 0, 0)
	require.NoError(t, err)
	t.Cleanup(func() {
		_, err := unix.SysvShmCtl(id, unix.IPC_RMID, nil)
		require.NoError(t, errors.Join(err, unix.SysvShmDetach(used)))
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-g.emptied
		cancel()
	}()

	require.NoError(t, g.Stop(ctx))
	requireGone(t, g.PID())
}

func TestStopGivesUpOnAGuardianThatIsStuck(t *testing.T) {
	t.Parallel()
	g := setup(t)
	require.NoError(t, syscall.Kill(g.PID(), syscall.SIGSTOP))
	t.Cleanup(func() { require.NoError(t, syscall.Kill(g.PID(), syscall.SIGCONT)) })
	require.Eventually(t, func() bool { return stopped(g.PID()) }, patience, time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	require.ErrorIs(t, g.Stop(ctx), context.DeadlineExceeded)
}

func TestStopSignalLetsProcessEndByItself(t *testing.T) {
	t.Parallel()
	g := setup(t)
	dir := t.TempDir()
	c := sh(`trap 'echo bye > said; exit 0' QUIT; touch ready; while :; do sleep 0.01; done`)
	c.Dir, c.StopSignal = dir, syscall.SIGQUIT
	p, err := g.Launch(t.Context(), c)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return exists(filepath.Join(dir, "ready")) }, patience, time.Millisecond)
	require.NoError(t, p.Pause(t.Context()), "a paused process must get its chance too")
	require.NoError(t, g.Stop(t.Context()))
	require.FileExists(t, filepath.Join(dir, "said"))
}

func TestStopDoesNotWaitForOneThatRefuses(t *testing.T) {
	t.Parallel()
	g := setup(t)
	dir := t.TempDir()
	c := sh(`trap '' QUIT; touch ready; while :; do sleep 0.01; done`)
	c.Dir, c.StopSignal = dir, syscall.SIGQUIT
	p, err := g.Launch(t.Context(), c)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return exists(filepath.Join(dir, "ready")) }, patience, time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, g.Stop(ctx))
	require.False(t, p.Running())
}

func TestKilledGuardianLeavesNothing(t *testing.T) {
	t.Parallel()
	g, err := Start(t.Context(), os.DevNull)
	require.NoError(t, err)
	dir, err := g.TempDir(t.Context(), "guarded-")
	require.NoError(t, err)
	id, err := segment(t.Context(), g, dir)
	require.NoError(t, err)
	p, err := g.Launch(t.Context(), Command{Path: "/bin/sleep", Args: []string{"1000"}})
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(g.PID(), syscall.SIGKILL))
	<-g.Done()
	require.False(t, p.Running())
	requireGone(t, p.PID())
	require.ErrorIs(t, p.Signal(t.Context(), syscall.SIGTERM), ErrGone)
	require.Error(t, g.Stop(t.Context()), "its end was not one that was asked for")
	require.NoDirExists(t, dir)
	require.False(t, segmentExists(t, id))
}

func TestKilledIsOnlyWhatTheKillEnded(t *testing.T) {
	t.Parallel()
	g := setup(t)
	for range 50 {
		p, err := g.Launch(t.Context(), sh("exit 7"))
		require.NoError(t, err)
		require.NoError(t, p.Kill(t.Context()))
		require.Equal(t, p.Exit().Status.Signaled(), p.Killed(), "%v", p)
	}
}

// A pause whose caller has given up must not take effect after the resume.
func TestAbandonedPauseDoesNotOutlastResume(t *testing.T) {
	t.Parallel()
	g := setup(t)
	p, err := g.Launch(t.Context(), Command{Path: "/bin/sleep", Args: []string{"1000"}})
	require.NoError(t, err)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for range 50 {
		_ = p.Pause(gone)
		require.NoError(t, p.Resume(t.Context()))
		time.Sleep(10 * time.Millisecond) // a late signal would arrive now
		require.False(t, stopped(p.PID()))
	}
}

// The guardian has a working directory of its own.
func TestTempDirWithRelativeTMPDIR(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("tmp", 0o755))
	t.Setenv("TMPDIR", "tmp")
	dir, err := setup(t).TempDir(t.Context(), "guarded-")
	require.NoError(t, err)
	require.DirExists(t, dir)
}

func TestTempDirSaysHowToChooseAnother(t *testing.T) {
	t.TempDir() // the log's, before the folder is gone
	t.Setenv("TMPDIR", "/no/such/folder")
	_, err := setup(t).TempDir(t.Context(), "guarded-")
	require.ErrorContains(t, err, "/no/such/folder")
	require.ErrorContains(t, err, "TMPDIR")
}

func TestSignalsReachDescendants(t *testing.T) {
	t.Parallel()
	g := setup(t)
	dir := t.TempDir()
	c := sh(`sleep 1000 & echo $! > new; mv new pid; wait`)
	c.Dir = dir
	p, err := g.Launch(t.Context(), c)
	require.NoError(t, err)
	child := readPID(t, filepath.Join(dir, "pid"))

	require.NoError(t, p.Pause(t.Context()))
	require.True(t, stopped(p.PID()))
	require.True(t, stopped(child))

	require.NoError(t, p.Resume(t.Context()))
	require.False(t, stopped(p.PID()))
	require.False(t, stopped(child))

	require.NoError(t, p.Kill(t.Context()))
	require.False(t, p.Running())
	requireGone(t, child)
	require.NoError(t, p.Kill(t.Context()), "killing a process that is gone")
	require.ErrorIs(t, p.Signal(t.Context(), syscall.SIGTERM), os.ErrProcessDone)
}

func TestKillReachesWhatAnEndedProcessLeft(t *testing.T) {
	t.Parallel()
	g := setup(t)
	dir := t.TempDir()
	c := sh(`sleep 1000 & echo $! > new; mv new pid; wait`)
	c.Dir = dir
	p, err := g.Launch(t.Context(), c)
	require.NoError(t, err)
	child := readPID(t, filepath.Join(dir, "pid"))

	require.NoError(t, p.Signal(t.Context(), syscall.SIGTERM))
	require.NoError(t, p.Wait(t.Context()))
	require.NoError(t, p.Kill(t.Context()))
	requireGone(t, child)
}

func TestRun(t *testing.T) {
	t.Parallel()
	g := setup(t)
	scratch := t.TempDir()

	t.Run("output", func(t *testing.T) {
		t.Parallel()
		out, err := g.Run(t.Context(), scratch, sh("echo result; echo noise >&2"))
		require.NoError(t, err)
		require.Equal(t, "result\n", string(out))
	})
	t.Run("only the environment that was given", func(t *testing.T) {
		t.Parallel()
		out, err := g.Run(t.Context(), scratch, Command{Path: "/usr/bin/env", Env: []string{"A=b"}})
		require.NoError(t, err)
		require.Equal(t, "A=b\n", string(out))
		out, err = g.Run(t.Context(), scratch, Command{Path: "/usr/bin/env"})
		require.NoError(t, err)
		require.Empty(t, string(out))
	})
	t.Run("failure says what was written", func(t *testing.T) {
		t.Parallel()
		_, err := g.Run(t.Context(), scratch, sh("echo because >&2; exit 7"))
		require.ErrorContains(t, err, "exit status 7")
		require.ErrorContains(t, err, "because")
	})
	t.Run("killed with the context", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := g.Run(ctx, scratch, sh("sleep 1000"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
	t.Run("no such program", func(t *testing.T) {
		t.Parallel()
		_, err := g.Run(t.Context(), scratch, Command{Path: "/no/such/program"})
		require.ErrorContains(t, err, "/no/such/program")
	})
	t.Run("relative path", func(t *testing.T) {
		t.Parallel()
		_, err := g.Run(t.Context(), scratch, Command{Path: "sh"})
		require.ErrorContains(t, err, "not absolute")
	})
}

// Without MaybeRun in main a guardian would run the program once more, which
// would start a guardian, and so on.
func TestStartRefusesInsideGuardian(t *testing.T) {
	t.Setenv(marker, "1")
	_, err := Start(t.Context(), os.DevNull)
	require.ErrorContains(t, err, "MaybeRun")
}

// A process that got the pid of a member's dead child must not be taken for
// one of the family.
func TestFamilyKnowsReusedPIDs(t *testing.T) {
	t.Parallel()
	process := func(pid int, start uint64, state string, parent, session int) procfs.ProcStat {
		return procfs.ProcStat{PID: pid, Starttime: start, State: state, PPID: parent, Session: session}
	}
	processes := table{
		10: process(10, 100, "S", 1, 10),
		11: process(11, 110, "S", 10, 11),
		12: process(12, 120, "S", 11, 12),
		13: process(13, 130, "S", 1, 10),
		14: process(14, 90, "S", 10, 14),
		15: process(15, 150, "Z", 10, 10),
		16: process(16, 160, "S", 1, 16),
	}
	require.Equal(t, map[Identity]bool{
		{PID: 10, Start: 100}: true,
		{PID: 11, Start: 110}: true, // child
		{PID: 12, Start: 120}: true, // grandchild
		{PID: 15, Start: 150}: true, // waits to be reaped
		{PID: 13, Start: 130}: true, // orphan in the session that root leads
	}, processes.family(Identity{PID: 10, Start: 100}))
	require.Len(t, processes.family(Identity{PID: 10, Start: 99}), 1, "the pid was given to another process")

	delete(processes, 10)
	require.Contains(t, processes.family(Identity{PID: 10, Start: 100}), Identity{PID: 13, Start: 130},
		"started at the last moment of a leader that is gone")
}

func readPID(t *testing.T, path string) int {
	t.Helper()
	var pid int
	require.Eventually(t, func() bool {
		b, err := os.ReadFile(path)
		if err != nil {
			return false
		}
		pid, err = strconv.Atoi(strings.TrimSpace(string(b)))
		return err == nil
	}, patience, time.Millisecond)
	return pid
}

func requireGone(t *testing.T, pid int) {
	t.Helper()
	require.Eventually(t, func() bool {
		s, err := look(pid)
		return err != nil || dead(s)
	}, patience, time.Millisecond, "process %d is left", pid)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Postgres forks like this, and does not start again while one such child lives.
func TestKillReachesChildrenThatAreJustStarting(t *testing.T) {
	t.Parallel()
	g, value := setup(t), "forking-"+strconv.Itoa(os.Getpid())
	c := sh("for i in $(seq 200); do setsid sleep 100 & done; wait")
	c.Env = append(os.Environ(), token+"="+value)
	for range 10 {
		p, err := g.Launch(t.Context(), c)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return len(withToken(t, value)) > 2 }, patience, time.Millisecond)
		require.NoError(t, p.Kill(t.Context()))
		require.Empty(t, withToken(t, value))
	}
}
