//go:build linux

package application

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"mailproof/harness/infra/guardian"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	os.Exit(m.Run())
}

func TestWhatARunChangesInTheFolderIsThrownAway(t *testing.T) {
	if !isolate(t) {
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
		require.NoError(t, s.Shell.Run(t.Context(), "workload", "echo test >> orders"))
		seen, err := s.Shell.Output(t.Context(), "cat "+orders)
		require.NoError(t, err)
		require.Equal(t, "real\ntest", seen, "the commands of a run see the same folder")
		require.NoError(t, s.Close(t.Context()))
	}
	require.NoError(t, m.Close(t.Context()))
	left, err := os.ReadFile(orders)
	require.NoError(t, err)
	require.Equal(t, "real\n", string(left))
}

func TestTheMachineMayReplaceOrRemoveACoveredFile(t *testing.T) {
	if !isolate(t) {
		return
	}
	dir := folderWith(t, t.TempDir(), texts{"replaced": "old", "removed": "old", "next": "new", "cover": "of the test"})
	replaced := filepath.Join(dir, "replaced")
	removed := filepath.Join(dir, "removed")
	var s mounts
	require.NoError(t, s.cover(replaced, filepath.Join(dir, "cover")))
	require.NoError(t, s.cover(removed, filepath.Join(dir, "cover")))

	machine := make(chan error)
	go func() {
		runtime.LockOSThread() // it gets mounts of its own, and ends with the goroutine
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			machine <- err
			return
		}
		machine <- errors.Join(unix.Unmount(replaced, 0), unix.Unmount(removed, 0), os.Rename(filepath.Join(dir, "next"), replaced), os.Remove(removed))
	}()
	require.NoError(t, <-machine)
	require.NoError(t, s.close())
}

type texts = map[string]string

// folderWith makes a folder with files.
func folderWith(t *testing.T, dir string, files texts) string {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return dir
}
