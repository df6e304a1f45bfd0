//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/guardian"
	"mailproof/internal/testns"
)

// stuckShop sends one email without a fault. With a fault, its workload says where it runs and never ends.
const stuckShop = `quiet: 100ms
within: 1h
workload: |
  case $(readlink /proc/$$/fd/1) in */no-fault*) printf 'Subject: Order\n\nThanks\n' | sendmail -f shop@example.com a@example.com; exit;; esac
  touch %q/$$
  echo $(readlink /proc/self/ns/pid /proc/self/ns/net)
  exec sleep 3600
`

// stuckWorkloads returns what each has said.
func stuckWorkloads(dir string) (places []string) {
	logs, _ := filepath.Glob(filepath.Join(dir, "runs/test/[0-9]*/*/workload.log"))
	for _, log := range logs {
		if text, _ := os.ReadFile(log); strings.Contains(string(text), "net:") {
			places = append(places, string(text))
		}
	}
	return places
}

// processesIn lists those of a PID namespace.
func processesIn(t *testing.T, namespace string) (pids []int) {
	t.Helper()
	all, err := procfs.AllProcs()
	require.NoError(t, err)
	for _, p := range all {
		if its, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", p.PID)); its == namespace {
			pids = append(pids, p.PID)
		}
	}
	require.NotEmpty(t, pids)
	return pids
}

func TestJobsAreSeparateAndEndWithTheTest(t *testing.T) {
	t.Parallel()
	testns.Require(t)
	for signal, code := range map[syscall.Signal]int{syscall.SIGINT: 2, syscall.SIGTERM: 2, syscall.SIGKILL: -1} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			dir, elsewhere := t.TempDir(), t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), fmt.Appendf(nil, stuckShop, elsewhere), 0o600))
			self, err := os.Executable()
			require.NoError(t, err)
			cmd := exec.CommandContext(t.Context(), self, "test", "--only", "reply-lost,disconnected", "--jobs", "2")
			var said strings.Builder // Wait returns when the jobs, which write there too, have ended
			cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), asMailproof+"=1"), &said, &said
			require.NoError(t, cmd.Start())
			ended := make(chan error, 1)
			go func() { ended <- cmd.Wait() }()

			var places []string
			for len(places) < 2 {
				select {
				case err := <-ended:
					t.Fatalf("ended before both faults ran: %v\n%s", err, &said)
				case <-time.After(20 * time.Millisecond):
					places = stuckWorkloads(dir)
				}
			}
			networks := map[string]bool{}
			var processes []int
			for _, place := range places {
				pids, network, _ := strings.Cut(place, " ")
				processes = append(processes, processesIn(t, pids)...)
				networks[network] = true
			}
			require.Len(t, networks, 2)
			require.NoError(t, cmd.Process.Signal(signal))
			require.Error(t, <-ended)
			require.Equal(t, code, cmd.ProcessState.ExitCode(), said.String())

			for _, pid := range processes {
				require.True(t, guardian.Ended(pid), "a process is left")
			}
			left, err := os.ReadDir(elsewhere)
			require.NoError(t, err)
			require.Empty(t, left, "each job has temporary folders of its own")
		})
	}
}

func TestMistakesInTheFlagsOfTestStartNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "mailproof.yaml")
	require.NoError(t, os.WriteFile(file, []byte("workload: exit 1\n"), 0o600))
	for _, flag := range []string{"--jobs=-1", "--within=-1s", "--only=nothing", "--network=all"} {
		root := rootCommand("mailproof")
		var said strings.Builder
		err := execute(t.Context(), root, []string{"test", file, "--out", filepath.Join(dir, "runs"), flag})
		require.Equal(t, exitUsage, exitCode(err, &said), flag)
		require.Contains(t, said.String(), strings.Split(flag, "=")[0])
		require.NoDirExists(t, filepath.Join(dir, "runs"))
	}
}
