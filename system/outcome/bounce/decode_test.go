package bounce

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFieldOfAnotherTypeIsSkippedButAnEventOfAnotherTypeIsRefused(t *testing.T) {
	t.Parallel()
	var events []struct{ Event, Email string }
	require.NoError(t, decode([]byte(`[{"email":7,"event":"bounce"}]`), &events))
	require.Equal(t, "bounce", events[0].Event)
	for _, body := range []string{`[7]`, `[{},"bounce"]`, `[[]]`, `{}`} {
		require.ErrorIs(t, decode([]byte(body), &events), errNotJSON, body)
	}
}
