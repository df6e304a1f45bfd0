package benchmarks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRequestsCountUntilTheLastEmail(t *testing.T) {
	t.Parallel()
	const ms = int64(time.Millisecond)
	calls := clientTimes{Began: 100 * ms, Ended: 200 * ms, Asked: map[string]int64{"a": 110 * ms, "b": 190 * ms}}
	accepted := map[string]int64{"a": 600 * ms, "b": 210 * ms}
	require.InDelta(t, 20, requestWork{}.figure(calls, nil), 0.001)
	require.InDelta(t, 4, requestWork{}.figure(calls, accepted), 0.001)
	require.InDelta(t, 490, requestWork{idle: true}.figure(calls, accepted), 0.001)
}

func TestRequestRowsAreJudgedRoundByRound(t *testing.T) {
	t.Parallel()
	rows := &Result{Requests: []RequestRow{
		{Name: "request", Emails: 1500, System: []float64{90, 100, 360}, River: []float64{100, 200, 400}},
		{Name: "attachment", Emails: 20, System: []float64{14}, River: []float64{10}},
		{Name: "idle", Emails: 100, System: []float64{6}, River: []float64{10}},
	}}
	r := &Result{}
	r.take(requests, rows)
	text, err := markdown(r, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| one request | 1,500 | 100 (90–360)/s | 200 (100–400)/s | 0.9 (0.5–0.9) × | ≥ 0.85 × | met |")
	require.Contains(t, text, "| 14/s | 10/s | 1.4 × | ≥ 1.5 × | **missed** |")
	require.Contains(t, text, "| 6 ms | 10 ms | 0.6 × | ≤ 0.5 × | **missed** |")
	require.Contains(t, text, "misses 2 of the 3 measured")
}

func TestAnUnknownRowIsRefused(t *testing.T) {
	t.Parallel()
	require.NoError(t, KnowsRows(Rows()))
	require.ErrorContains(t, KnowsRows([]string{"post", "posts"}), `unknown row "posts", choose from request, `)
}
