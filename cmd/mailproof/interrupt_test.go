//go:build linux

package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// asMailproof makes the test binary the command itself.
const asMailproof = "MAILPROOF_TEST_AS_COMMAND"

// command is a running mailproof, the leader of a process group of its own.
type command struct {
	*exec.Cmd
	lines *bufio.Scanner
	tmp   string // in the environment of every process that it starts
	said  strings.Builder
}

func startCommand(t *testing.T, args ...string) *command {
	t.Helper()
	// Servers that run as users of their own must get through it.
	tmp, err := os.MkdirTemp("", "mailproof-interrupt-")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(tmp, 0o711))
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(tmp)) })
	self, err := os.Executable()
	require.NoError(t, err)
	c := &command{Cmd: exec.Command(self, args...), tmp: tmp}
	c.Env = append(os.Environ(), asMailproof+"=1", "TMPDIR="+tmp, "GITHUB_STEP_SUMMARY=")
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	c.Stderr = c.Stdout
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		if c.ProcessState == nil { // the test gave up before it ended
			_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
			_ = c.Wait()
		}
	})
	c.lines = bufio.NewScanner(out)
	return c
}

// sees reads on to a line that says this.
func (c *command) sees(t *testing.T, word string) {
	t.Helper()
	for c.lines.Scan() {
		c.said.WriteString(c.lines.Text() + "\n")
		if strings.Contains(c.lines.Text(), word) {
			return
		}
	}
	require.Failf(t, "it ended early", "%q was not said:\n%s", word, c.said.String())
}

// interrupt is Ctrl-C in a terminal: the whole group gets it.
func (c *command) interrupt(t *testing.T) {
	t.Helper()
	require.NoError(t, syscall.Kill(-c.Process.Pid, syscall.SIGINT))
}

// end reads all that is still said and returns the exit code.
func (c *command) end(t *testing.T) int {
	t.Helper()
	for c.lines.Scan() {
		c.said.WriteString(c.lines.Text() + "\n")
	}
	_ = c.Wait() // the exit code says it
	return c.ProcessState.ExitCode()
}

// left are the processes that the command started: each has its folder of
// temporary files in its environment.
func (c *command) left(t *testing.T) []string {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	require.NoError(t, err)
	var found []string
	for _, e := range entries {
		environ, err := os.ReadFile(filepath.Join("/proc", e.Name(), "environ"))
		if err != nil || !strings.Contains(string(environ), c.tmp) {
			continue // no process, or gone meanwhile
		}
		name, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "comm"))
		found = append(found, e.Name()+" "+strings.TrimSpace(string(name)))
	}
	return found
}

// pauseGuardian stops the process that starts and ends the command's servers.
func (c *command) pauseGuardian(t *testing.T) (resume func()) {
	t.Helper()
	for _, process := range c.left(t) {
		pid, _ := strconv.Atoi(strings.Fields(process)[0])
		p, err := procfs.NewProc(pid)
		if err != nil {
			continue // gone meanwhile
		}
		args, _ := p.CmdLine()
		if s, err := p.Stat(); err != nil || s.PPID != c.Process.Pid || !slices.Equal(args, []string{"mailproof-guardian"}) {
			continue
		}
		require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
		resume = sync.OnceFunc(func() { _ = syscall.Kill(pid, syscall.SIGCONT) })
		t.Cleanup(resume)
		return resume
	}
	require.FailNow(t, "the command has no guardian", "%v", c.left(t))
	return nil
}

// TestLongCtrlCWhileServersStart: the command says what it does, ends as unknown, keeps
// what there is to keep, and leaves no server and no data.
func TestLongCtrlCWhileServersStart(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for name, args := range map[string][]string{
		"gate":  {"gate", "--only", "AC1", "--short", "--seed", "7"},
		"chaos": {"chaos", "--scenario", "duplicate-events", "--seed", "7"},
		"bench": {"bench", "--only", "hops", "--quick", "--seed", "7"},
	} {
		t.Run(name, func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "runs")
			where := []string{"--out", out, "--verbose"}
			if name == "bench" {
				where = []string{"--out", filepath.Join(out, "doc.md"), "--logs", out}
			}
			c := startCommand(t, append(args, where...)...)
			c.sees(t, "postgres starting")
			c.interrupt(t)
			require.Equal(t, verify.Undecided.ExitCode(), c.end(t), c.said.String())
			require.Contains(t, c.said.String(), "interrupted: shutting down; press Ctrl-C again to stop immediately")
			require.Empty(t, c.left(t), c.said.String())
			data, err := os.ReadDir(c.tmp)
			require.NoError(t, err)
			require.Empty(t, data)
			switch name {
			case "gate":
				sum, err := summary.Read(filepath.Join(out, "latest"))
				require.NoError(t, err)
				require.Equal(t, "not evaluated: interrupted while the infrastructure started", sum.Gate.Criteria[0].Reason)
			case "chaos":
				sum, err := summary.Read(filepath.Join(out, "latest"))
				require.NoError(t, err)
				require.Equal(t, "interrupted while the infrastructure started", sum.NotRun)
			case "bench":
				require.Contains(t, c.said.String(), "interrupted before anything was measured; all servers are stopped")
			}
		})
	}
}

// TestASecondCtrlCLeavesAtOnce: it does not wait for a stop in good order; the
// guardian ends every server all the same.
func TestASecondCtrlCLeavesAtOnce(t *testing.T) {
	c := startCommand(t, "chaos", "--verbose", "--provider", "processes", "--scenario", "duplicate-events", "--seed", "7", "--out", filepath.Join(t.TempDir(), "runs"))
	c.sees(t, "postgres ready")
	resume := c.pauseGuardian(t) // so that the stop in good order cannot end first
	c.interrupt(t)
	c.sees(t, "press Ctrl-C again")
	time.Sleep(fasterThanAKey) // or it counts as the same one
	c.interrupt(t)
	require.Equal(t, 130, c.end(t), c.said.String())
	resume()
	require.Eventually(t, func() bool { return len(c.left(t)) == 0 }, time.Minute, 20*time.Millisecond, "left: %v", c.left(t))
	data, err := filepath.Glob(filepath.Join(c.tmp, "mp-*"))
	require.NoError(t, err)
	require.Empty(t, data, "a server's data is left")
}
