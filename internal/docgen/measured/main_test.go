package main

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommitIsNamedWithItsDate(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_COMMITTER_DATE", "2026-12-27T21:12:16Z")
	for _, args := range [][]string{
		{"init", "--quiet"},
		{"-c", "user.name=test", "-c", "user.email=test@example.test", "-c", "commit.gpgsign=false", "commit", "--allow-empty", "--message=first"},
	} {
		out, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	require.Regexp(t, "^commit `[0-9a-f]{8}` of 2026-12-27$", commit())
}
