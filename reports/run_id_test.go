package reports

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDateIsTheDayOfTheStartInUTC(t *testing.T) {
	t.Parallel()
	id := NewRunID(time.Date(2027, 1, 1, 3, 4, 5, 0, time.FixedZone("east", 7*60*60)), 42)
	require.Equal(t, "20261231-200405-42", id)
	require.Equal(t, "2026-12-31", RunDate(id))
	for _, other := range []string{"", "latest", "a-folder-of-another-name"} {
		require.Equal(t, "an unknown date", RunDate(other))
	}
}
