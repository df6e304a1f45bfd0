//go:build linux

package testns

import (
	"os"
	"os/exec"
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
