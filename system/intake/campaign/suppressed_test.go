package campaign

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type allSuppressed struct{}

func (allSuppressed) SuppressedKeys(_ context.Context, keys []string) ([]string, error) {
	return keys, nil
}

func (allSuppressed) InsertSuppressed(_ context.Context, _ string, keys []string) ([]string, int, error) {
	return keys, 0, nil
}

func TestASuppressedAddressCountsOnce(t *testing.T) {
	t.Parallel()
	for _, dryRun := range []bool{false, true} {
		r := list(strings.Repeat("a@x.test\nA@x.test\nb@x.test\n", 400))
		r.DryRun = dryRun
		receipt, err := newWorld().service(func(c *Config) { c.Suppressions = allSuppressed{} }).Send(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, 2, receipt.Suppressed)
	}
}
