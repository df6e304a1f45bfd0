package benchmarks

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKilledCampaignIsCountedByReader(t *testing.T) {
	t.Parallel()
	r := slices.Collect(readers(0, 6))
	got := countKilled("x", 6, map[string]int{r[0]: 1, r[1]: 3, r[2]: 1}, []string{r[2], r[3]})
	require.Equal(t, Killed{Name: "x", Emails: 6, Kills: kills, Duplicates: 2, Lost: 2, Unknown: 2, Undelivered: 1}, got)
}
