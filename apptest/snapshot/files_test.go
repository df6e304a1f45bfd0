//go:build linux

package snapshot

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUnrelatedPackageOrNetworkKeepsTheSnapshot(t *testing.T) {
	used := States{"/etc/ld.so.cache": "earlier", "/etc/passwd": "earlier", "/run/systemd/resolve/stub-resolv.conf": "earlier"}
	require.Empty(t, used.Changed())
	used["/etc/shop/hosts"] = "earlier"
	require.Equal(t, "/etc/shop/hosts", used.Changed())
}
