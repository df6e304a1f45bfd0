//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testIn runs "mailproof test" with a fault that is skipped without processes, and returns its output and its exit code.
func testIn(t *testing.T, dir string, env []string, args ...string) (string, int) {
	t.Helper()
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

func TestLongFaultFreeRunsAreReusedUntilSomethingChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a whole application: make test-long")
	}
	t.Parallel()
	dir, library := t.TempDir(), t.TempDir()
	write := func(path, text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }
	const file = `prepare: "true"
prepare-each-run: never
orders: 2
quiet: 500ms
order: printf 'Subject:%s\n\nThanks\n' "$(cat $LIBRARY/subject)" | sendmail -f shop@example.com $EMAIL
expect: sh $LIBRARY/expect
`
	const expect = "echo customer1@mail.example.com; echo customer2@mail.example.com"
	write(filepath.Join(dir, "mailproof.yaml"), file)
	write(filepath.Join(library, "subject"), "Order")
	write(filepath.Join(library, "expect"), expect)
	env := []string{"LIBRARY=" + library, snapshotsVariable + "=" + filepath.Join(t.TempDir(), "cache")}
	const reused = "are reused"
	for _, c := range []struct {
		name, path, text, says string
		args                   []string
	}{
		{name: "the first test"},
		{name: "nothing", says: reused},
		{name: "a file of order", path: filepath.Join(library, "subject"), text: "Ticket", says: "subject has changed"},
		{name: "a file of expect", path: filepath.Join(library, "expect"), text: expect + "\n", says: "expect has changed"},
		{name: "the folder", path: filepath.Join(dir, "app.py"), says: "app.py has changed"},
		{name: "the file", path: filepath.Join(dir, "mailproof.yaml"), text: file + "within: 2m\n", says: "the file or --within has changed"},
		{name: "nothing again", says: reused},
		{name: "the flag", args: []string{"--discard-snapshot"}},
		{name: "the seed", args: []string{"--seed", "2"}},
	} {
		if c.path != "" {
			write(c.path, c.text)
		}
		output, code := testIn(t, dir, env, c.args...)
		require.Equal(t, 0, code, "%s: %s", c.name, output)
		require.Contains(t, output, c.says, c.name)
		require.Equal(t, c.says == reused, strings.Contains(output, reused), "%s: %s", c.name, output)
		require.FileExists(t, filepath.Join(dir, "runs/test/latest/no-fault-2/order.log"), c.name)
	}
}
