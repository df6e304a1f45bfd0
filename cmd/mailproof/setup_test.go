//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/setup"
)

func TestSetupSaysWhenThereIsNothingToDo(t *testing.T) {
	run := func(args ...string) string {
		var out strings.Builder
		cmd := setupCommand()
		cmd.SetOut(&out)
		cmd.SetArgs(args)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		return out.String()
	}
	require.NotContains(t, run("--packages"), "Nothing to install")
	if _, found := setup.Faketime(); !found {
		t.Skip("libfaketime is not installed")
	}
	file := filepath.Join(t.TempDir(), "mailproof.yaml")
	require.NoError(t, os.WriteFile(file, []byte("processes: {worker: work}\norder: order\n"), 0o600))
	require.Contains(t, run(file), "Nothing to install")
}
