//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const testThatRunsAScript = `package shop

import (
	"os/exec"
	"testing"
)

func TestScript(t *testing.T) {
	if err := exec.Command("sh", "script.sh").Run(); err != nil {
		t.Fatal(err)
	}
}
`

func TestMakeTestNoticesAChangeThatOnlyAChildProcessSees(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".ci/test.sh":  {Data: []byte(read(t, ".ci/test.sh"))},
		"go.mod":       {Data: []byte("module shop\n")},
		"shop_test.go": {Data: []byte(testThatRunsAScript)},
	}))
	runWith := func(script string) (string, error) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "script.sh"), []byte(script), 0o644))
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/test.sh"), "short", "./...", "-vet=off")
		cmd.Env = append(os.Environ(), "RACE=", "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := runWith("exit 0")
	require.NoError(t, err, out)
	out, err = runWith("exit 1")
	require.Error(t, err, out)
	require.Contains(t, out, "--- FAIL: TestScript")
}
