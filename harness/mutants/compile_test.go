package mutants

import (
	"os/exec"
	"path"
	"testing"

	"github.com/stretchr/testify/require"
)

// A patch can still apply after a name that it uses has gone.
func TestLongEveryMutantCompiles(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a package or more for each mutant")
	}
	const root = "../.."
	all, err := All()
	require.NoError(t, err)
	for _, m := range all {
		t.Run(m.Name, func(t *testing.T) {
			overlay, err := m.Overlay(root, t.TempDir())
			require.NoError(t, err)
			args := []string{"list", "-export", "-overlay", overlay} // -export compiles, and links nothing
			for _, file := range m.files() {
				if path.Ext(file) == ".go" {
					args = append(args, "./"+path.Dir(file))
				}
			}
			compile := exec.CommandContext(t.Context(), "go", args...)
			compile.Dir = root
			out, err := compile.CombinedOutput()
			require.NoError(t, err, string(out))
		})
	}
}
