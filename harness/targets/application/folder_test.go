//go:build linux

package application

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/guardian"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	os.Exit(m.Run())
}

func TestWhatARunChangesInTheFolderIsThrownAway(t *testing.T) {
	args := os.Args
	defer func() { os.Args = args }()
	os.Args = []string{args[0], "-test.run=^" + t.Name() + "$"}
	inside, code, err := Isolate()
	require.NoError(t, err)
	if !inside {
		require.Zero(t, code)
		return
	}
	file := File{Dir: t.TempDir()}
	orders := filepath.Join(file.Dir, "orders")
	require.NoError(t, os.WriteFile(orders, []byte("real\n"), 0o600))
	m, err := Open(t.Context(), file, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	for range 2 {
		s, err := m.Start(t.Context(), file, "run", t.TempDir(), 1, 1)
		require.NoError(t, err)
		require.NoError(t, s.Run(t.Context(), "workload", "echo test >> orders"))
		seen, err := s.Output(t.Context(), "cat "+orders)
		require.NoError(t, err)
		require.Equal(t, "real\ntest", seen, "the commands of a run see the same folder")
		require.NoError(t, s.Close(t.Context()))
	}
	require.NoError(t, m.Close(t.Context()))
	left, err := os.ReadFile(orders)
	require.NoError(t, err)
	require.Equal(t, "real\n", string(left))
}
