package mutants

import (
	"os/exec"
	"path"
	"path/filepath"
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
				args = append(args, "./"+packageOf(root, file))
			}
			compile := exec.CommandContext(t.Context(), "go", args...)
			compile.Dir = root
			out, err := compile.CombinedOutput()
			require.NoError(t, err, string(out))
		})
	}
}

// packageOf returns the folder of a file, or of the package that embeds it, such as a migration.
func packageOf(root, file string) string {
	dir := path.Dir(file)
	if sources, _ := filepath.Glob(filepath.Join(root, dir, "*.go")); len(sources) > 0 || dir == "." {
		return dir
	}
	return packageOf(root, dir)
}
