package benchmarks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// samplesOf returns one repeat of latencies in milliseconds.
func samplesOf(ms ...int64) Samples {
	var s Samples
	for _, m := range ms {
		s = append(s, 1000*m)
	}
	return s
}

func TestQuantileIsAMeasuredFigure(t *testing.T) {
	t.Parallel()
	r := Repeats{samplesOf(4, 1, 3, 2)}
	require.Equal(t, "2 ms", r.P50().Millis())
	require.Equal(t, "4 ms", r.P95().Millis())
	require.Equal(t, "–", Repeats{}.P50().Millis())
}

func TestEmailThatNeverArrivedIsInfinite(t *testing.T) {
	t.Parallel()
	r := Repeats{append(samplesOf(1, 1, 1), never)}
	require.Equal(t, "1 ms", r.P50().Millis())
	require.Equal(t, "∞", r.P95().Millis())
	require.Equal(t, "∞", r.Max().Millis())
}

func TestSpread(t *testing.T) {
	t.Parallel()
	require.Equal(t, "2 (1–3)", spreadOf(3, 1, 2).String())
	require.Equal(t, "1.5 (1–2) ms", spreadOf(1, 2).Millis())
	require.Equal(t, "1.5 (0.9–2) s", spreadOf(900, 2000, 1500).Millis())
	require.Equal(t, "10", spreadOf(10.001, 10.002).String())
	require.Equal(t, "7", spreadOf(7).String())
}

func TestRatioIsTakenRepeatByRepeat(t *testing.T) {
	t.Parallel()
	of, to := Repeats{samplesOf(2), samplesOf(30)}, Repeats{samplesOf(1), samplesOf(10)}
	require.Equal(t, Spread{Median: 2.5, Min: 2, Max: 3}, ratio(of, to, 0.5))
}

func TestPercentilesAreSamplesOfTheNearestRank(t *testing.T) {
	t.Parallel()
	s := Samples{never}
	for micros := int64(199); micros > 0; micros-- {
		s = append(s, micros)
	}
	require.Equal(t, percentiles{Count: 200, P50: 100, P95: 190, P99: 198, Max: never}, s.percentiles())
	require.Zero(t, Samples{}.percentiles())
}
