//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testns"
)

// testIn runs "mailproof test" with a fault that is skipped without processes, and returns its output and its exit code.
func testIn(t *testing.T, dir string, env []string, args ...string) (string, int) {
	t.Helper()
	testns.Require(t)
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, append([]string{"test", "--only", "stopped", "--seed", "1"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(append(os.Environ(), asMailproof+"=1"), env...)
	output, _ := cmd.CombinedOutput() // the caller compares the exit code
	return string(output), cmd.ProcessState.ExitCode()
}

func TestAFailingOrderIsShownBeforeAnyRepeat(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ order, first string }{
		"its output":      {"echo Forbidden; exit 1", "Forbidden"},
		"a missing route": {`curl -fsS -d '{}' "$FAKE_API_URL/broadcasts"`, `requested "POST /broadcasts"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := "open: 'true'\norder: |\n  echo order $N\n  " + c.order + "\n" // open gets libfaketime
			require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte(file), 0o600))
			output, code := testIn(t, dir, nil)
			require.Equal(t, 3, code, output)
			beforeRepeat, _, _ := strings.Cut(output, "libfaketime")
			require.Contains(t, beforeRepeat, c.first)
			orders, err := os.ReadFile(filepath.Join(dir, "runs/test/latest/no-fault-1/order.log"))
			require.NoError(t, err)
			require.Equal(t, 5, strings.Count(string(orders), "order "))
		})
	}
}
