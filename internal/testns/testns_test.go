//go:build linux

package testns

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNeedsNamespaces(t *testing.T) { Require(t) }

// The limit is that of a user namespace which ends with the command.
func TestDeniedNamespacesSkipATestUnlessTheyAreRequired(t *testing.T) {
	RequireFor(t, uint32(os.Getuid()))
	self, err := os.Executable()
	require.NoError(t, err)
	for required, want := range map[string]string{"": "--- SKIP", "1": "--- FAIL"} {
		test := exec.CommandContext(t.Context(), "/usr/bin/unshare", "--map-root-user", "/bin/sh", "-c",
			`echo 0 > /proc/sys/user/max_net_namespaces && exec "$0" -test.v -test.run=TestNeedsNamespaces`, self)
		test.Env = []string{"REQUIRE_NAMESPACES=" + required}
		out, _ := test.CombinedOutput() // the output has the result
		require.Contains(t, string(out), want)
		require.Contains(t, string(out), "sysctl -w")
	}
}

// outcome notes how a test would have ended.
type outcome struct {
	testing.TB
	text string
}

func (o *outcome) Skipf(format string, args ...any)  { o.end("SKIP "+format, args) }
func (o *outcome) Fatalf(format string, args ...any) { o.end("FAIL "+format, args) }

func (o *outcome) end(format string, args []any) {
	o.text = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestATestEndsAsThoseOfItsChildProcessDo(t *testing.T) {
	RequireFor(t, uint32(os.Getuid()))
	self, err := os.Executable()
	require.NoError(t, err)
	const deny = "echo 0 > /proc/sys/user/max_net_namespaces; "
	for name, c := range map[string]struct{ script, required, want string }{
		"it passes":                   {"true", "", "^$"},
		"denied":                      {deny + `"$0" "$@"`, "", "^SKIP .*sysctl -w"},
		"denied, but required":        {deny + `"$0" "$@"`, "1", "(?s)^FAIL .*sysctl -w"},
		"denied, and another failure": {deny + `"$0" "$@"; false`, "", "^FAIL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("REQUIRE_NAMESPACES", c.required)
			child := exec.CommandContext(t.Context(), "/usr/bin/unshare", "--map-root-user", "/bin/sh", "-ec", c.script,
				self, "-test.run=TestNeedsNamespaces")
			got := &outcome{TB: t}
			var running sync.WaitGroup
			running.Go(func() { RunTests(got, child) })
			running.Wait()
			require.Regexp(t, c.want, got.text)
		})
	}
}
