//go:build linux

package snapshot

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUnrelatedPackageOrNetworkKeepsTheSnapshot(t *testing.T) {
	used := States{"/etc/ld.so.cache": "earlier", "/etc/passwd": "earlier", "/run/systemd/resolve/stub-resolv.conf": "earlier"}
	require.Empty(t, used.Changed())
	used["/etc/shop/hosts"] = "earlier"
	require.Equal(t, "/etc/shop/hosts", used.Changed())
}

func TestAChangeBeyondTheLimitOfATreeIsNotMissed(t *testing.T) {
	limit := maxEntries
	t.Cleanup(func() { maxEntries = limit })
	maxEntries = 3
	dir := t.TempDir()
	write := func(name string) { require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600)) }
	used := States{}

	write("a")
	write("b")
	used.Add(dir + Tree)
	require.Empty(t, used.Changed(), "the folder and its two files are within the limit")

	write("c")
	used.Add(dir + Tree)
	write("d")
	require.Equal(t, dir, used.Changed())
}
