package unsubscribe

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnsignedLinksAreOverdueAfter60Days(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	warns := func(setting string, days int) bool {
		b.exec(`UPDATE goose_delivery SET tstamp = now() - make_interval(days => $1) WHERE version_id = 12`, days)
		b.Links.Unsigned = setting
		warning, err := b.Links.Overdue(t.Context())
		require.NoError(t, err)
		return strings.Contains(warning, "NOTIFYD_UNSUBSCRIBE_UNSIGNED=none")
	}
	require.False(t, warns("known", 61), "no campaign has such links")
	require.True(t, warns("all", 61))
	b.exec(`INSERT INTO unsigned_campaigns VALUES ('spring')`)
	require.False(t, warns("known", 59))
	require.False(t, warns("none", 61))
	require.True(t, warns("known", 61))
	require.Equal(t, 200, b.ask("POST", unsigned("spring", "anna@example.test"), "", "").Code, "the link still works")
}
