package committed

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARewrittenPageIsReadAsGitHasIt(t *testing.T) {
	t.Chdir(t.TempDir())
	git := func(args ...string) {
		out, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	git("init")
	require.NoError(t, os.WriteFile("page.md", []byte("13 ms"), 0o600))
	git("add", "page.md")
	require.NoError(t, os.WriteFile("page.md", []byte("99 ms"), 0o600))
	require.Equal(t, "13 ms", Text(t, "page.md"))

	git("add", "page.md")
	copied, err := os.ReadFile(Copy(t, "page.md"))
	require.NoError(t, err)
	require.Equal(t, "99 ms", string(copied))
}
