package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAReleaseThatKnowsHTTPAuthGetsIt(t *testing.T) {
	t.Parallel()
	today := map[string]string{"NOTIFYD_HTTP_AUTH": "loopback"}
	require.Equal(t, today, asInRelease(today, "notifyd", LastRelease()))
	require.Empty(t, asInRelease(today, "notifyd", "2f55f719"))
}
