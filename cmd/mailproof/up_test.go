//go:build linux

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The commands that "up --monolith" prints work as they are.
func TestUpMonolithTakesOrders(t *testing.T) {
	c := startCommand(t, "up", "--monolith", "--out", filepath.Join(t.TempDir(), "up"))
	run := func() (answer string) {
		c.sees(t, "  curl ")
		printed := strings.Split(strings.TrimSpace(c.said.String()), "\n")
		line := printed[len(printed)-1]
		out, err := exec.CommandContext(t.Context(), "sh", "-c", line).CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return string(out)
	}
	require.Contains(t, run(), `"email":"pending"`)
	require.Contains(t, run(), `"status":"PLACED"`)
	require.Contains(t, run(), `"status":"CANCELLED"`)
	c.interrupt(t)
	require.Zero(t, c.end(t), c.said.String())
	require.Empty(t, c.left(t), c.said.String())
}
