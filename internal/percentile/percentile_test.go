package percentile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/percentile"
)

// ranks returns samples that are their own ranks.
func ranks(n int) []int {
	samples := make([]int, n)
	for i := range samples {
		samples[i] = i + 1
	}
	return samples
}

func TestAPercentileIsTheSampleOfTheNearestRank(t *testing.T) {
	require.Equal(t, 19, percentile.Of(ranks(20), 0.95))
	require.Equal(t, 20, percentile.Of(ranks(21), 0.95))
	require.Equal(t, 1, percentile.Of(ranks(20), 0))
	require.Equal(t, 20, percentile.Of(ranks(20), 1))
	require.Equal(t, 20, percentile.FromTop(ranks(20), 0.05))
	require.Equal(t, 20, percentile.FromTop(ranks(21), 0.05))
}

func TestRoundingMovesNoRankOfTheSharesInUse(t *testing.T) {
	samples := ranks(20_000)
	for _, percent := range []int{1, 5, 50, 90, 95, 99} {
		share := float64(percent) / 100
		for n := 1; n <= len(samples); n++ {
			require.Equal(t, (percent*n+99)/100, percentile.Of(samples[:n], share))
			require.Equal(t, (100-percent)*n/100+1, percentile.FromTop(samples[:n], share))
		}
	}
}
