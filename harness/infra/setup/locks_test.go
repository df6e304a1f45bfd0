package setup

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// privateApt returns the configuration of an apt that has all its files in dir, no sources, and the package "sample".
func privateApt(t *testing.T, dir string) string {
	t.Helper()
	for _, sub := range []string{"etc/apt/apt.conf.d", "etc/apt/sources.list.d", "etc/apt/preferences.d", "var/lib/apt/lists", "var/lib/dpkg", "var/cache/apt"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, sub), 0o755))
	}
	status, config := filepath.Join(dir, "var/lib/dpkg/status"), filepath.Join(dir, "apt.conf")
	require.NoError(t, os.WriteFile(status, []byte("Package: sample\nStatus: install ok installed\nArchitecture: all\nVersion: 1\n"), 0o644))
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "Dir %q;\nDir::State::status %q;\n", dir+"/", status), 0o644))
	return config
}

type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestInstallWaitsForEachLockOfTheRealApt(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("apt-get"); err != nil {
		t.Skip("apt-get is not installed")
	}
	for _, name := range []string{"apt/lists/lock", "dpkg/lock-frontend", "dpkg/lock"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			config, path := privateApt(t, dir), filepath.Join(dir, "var/lib", name)
			lock, err := os.Create(path)
			require.NoError(t, err)
			require.NoError(t, syscall.FcntlFlock(lock.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}))

			m, ran := fakeMachine(t, nil)
			fake, installed := m.exec, false
			m.exec = func(ctx context.Context, out io.Writer, argv ...string) error {
				if !slices.Contains(argv, "apt-get") {
					return fake(ctx, out, argv...)
				}
				installed = installed || slices.Contains(argv, "-y")
				return execute(ctx, out, append([]string{"env", "APT_CONFIG=" + config}, argv...)...)
			}
			var printed strings.Builder
			out := writerFunc(func(text string) {
				printed.WriteString(text)
				if strings.HasPrefix(text, "Waiting") {
					require.Empty(t, *ran, "no file is changed while another program installs")
					require.NoError(t, lock.Close())
				}
			})
			require.NoError(t, m.apply(t.Context(), Plan{Packages: []string{"sample"}}, out), &printed)
			require.True(t, installed)
			require.Contains(t, printed.String(), fmt.Sprintf("for the lock %s. It is held by process %d", path, os.Getpid()))
			require.NotContains(t, printed.String(), "E: ")
		})
	}
}
