//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// demoIn is "mailproof demo" in dir, with nothing on its PATH.
func demoIn(t *testing.T, dir, tmp string, out *strings.Builder, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, append([]string{"demo"}, args...)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{asMailproof + "=1", "TMPDIR=" + tmp, "PATH=" + dir}, out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

func entriesOf(t *testing.T, dir string) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	return all
}

// This test is not parallel, because the demo counts an email as lost after [demoWithin] of real time.
func TestTheDemoFindsBothBugsAndPassesTheFixedShop(t *testing.T) {
	dir, tmp := t.TempDir(), t.TempDir()
	var out strings.Builder
	require.NoError(t, demoIn(t, dir, tmp, &out, "--mails", "6", "--seed", "1").Run(), &out)
	// arrived, lost and avoidable in each fault, from the saved records. After a loss, the last customer does not order.
	for shop, want := range map[string][][3]int{buggyShop: {{12, 0, 2}, {8, 2, 0}}, fixedShop: {{12, 0, 0}, {12, 0, 0}}} {
		folder := filepath.Join("runs", "demo", "latest", shop)
		require.Contains(t, out.String(), filepath.Join(folder, "index.html"))
		require.FileExists(t, filepath.Join(dir, folder, "index.html"))
		res, err := apptest.Check(filepath.Join(dir, folder))
		require.NoError(t, err)
		var got [][3]int
		for _, f := range res.Faults {
			got = append(got, [3]int{f.Arrived, f.Lost, f.Avoidable})
		}
		require.Equal(t, want, got, shop)
	}
	require.ErrorContains(t, execute(t.Context(), rootCommand("mailproof"), []string{"demo", "shop", "buggy"}), "runs only in a test")
	require.Empty(t, entriesOf(t, tmp))
}

func TestAnInterruptedDemoLeavesNothing(t *testing.T) {
	t.Parallel()
	for signal, code := range map[syscall.Signal]int{syscall.SIGINT: 2, syscall.SIGKILL: -1} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			dir, tmp := t.TempDir(), t.TempDir()
			var out strings.Builder
			c := &command{Cmd: demoIn(t, dir, tmp, &out), tmp: tmp}
			require.NoError(t, c.Start())
			require.Eventually(t, func() bool {
				sending, _ := filepath.Glob(filepath.Join(tmp, "*", "*", "no-fault-1", "data", "done"))
				return len(sending) == 2
			}, time.Minute, 20*time.Millisecond)
			require.NoError(t, syscall.Kill(-c.Process.Pid, signal))
			_ = c.Wait() // the exit code says it
			require.Equal(t, code, c.ProcessState.ExitCode(), &out)
			require.Eventually(t, func() bool { return len(c.left(t)) == 0 }, time.Minute, 50*time.Millisecond)
			require.Empty(t, append(entriesOf(t, dir), entriesOf(t, tmp)...))
		})
	}
}

func TestTheDemoSavesElsewhereIfItsFolderCannotBeWritten(t *testing.T) {
	work, dir, tmp := t.TempDir(), t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(work, "index.html"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "runs"), nil, 0o600)) // this also stops root
	t.Chdir(dir)
	t.Setenv("TMPDIR", tmp)
	saved, err := keepDemo(work, 1)
	require.NoError(t, err)
	require.Equal(t, tmp, filepath.Dir(saved))
	require.FileExists(t, filepath.Join(saved, "index.html"))
}

func TestTheDemoClaimsOnlyWhatItHasSeen(t *testing.T) {
	t.Parallel()
	res := func(verdict verify.Verdict, avoidable, lost int) result.Application {
		return result.Application{Verdict: verdict, Faults: []result.Fault{
			{Name: demoBugs[0].fault, Verdict: verdict, Avoidable: avoidable}, {Name: demoBugs[1].fault, Verdict: verdict, Lost: lost},
		}}
	}
	for name, c := range map[string]struct {
		buggy, fixed      result.Application
		code, bugs, fixes int
	}{
		"as it should be":          {res(verify.Fail, 1, 1), res(verify.Pass, 0, 0), 0, 2, 2},
		"a FAIL without the loss":  {res(verify.Fail, 1, 0), res(verify.Pass, 0, 0), 2, 1, 2},
		"the fixed shop fails":     {res(verify.Fail, 1, 1), res(verify.Fail, 0, 1), 2, 2, 0},
		"a failure without faults": {result.Application{Verdict: verify.Fail}, res(verify.Pass, 0, 0), 2, 0, 2},
	} {
		var out strings.Builder
		show := demoScreen{newTestScreen(&out)}
		show.buggy(c.buggy)
		show.fixed(c.fixed)
		code := exitCode(show.conclude(c.buggy, c.fixed, "runs", "mailproof"), &out)
		require.Equal(t, []int{c.code, c.bugs, c.fixes}, []int{code, strings.Count(out.String(), "The bug:"), strings.Count(out.String(), "The fix:")}, name)
	}
}
