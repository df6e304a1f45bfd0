package benchmarks

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// resultOf returns a result with one sample for each figure of a goal.
func resultOf(idle, flooded int64, perSecond int, baselineMillis float64) *Result {
	return &Result{
		Machine: Machine{Cores: 2},
		Hops:    &Hops{Idle: HopTimes{endToEnd: {samplesOf(idle)}}, Baseline: HopTimes{endToEnd: {samplesOf(10)}}},
		Latency: []Comparison{
			{Layouts: []Layout{{Name: idleLayout, Tickets: Repeats{samplesOf(10)}}, {Name: shippedLayout, Tickets: Repeats{samplesOf(flooded)}}}},
			{EmailMillis: 200, Layouts: []Layout{{Name: idleLayout, Tickets: Repeats{samplesOf(1)}}}},
		},
		Beside: &Comparison{UploadSeconds: []float64{float64(71 + idle)}, Layouts: []Layout{
			{Name: idleLayout, Tickets: Repeats{samplesOf(10)}}, {Name: shippedLayout, Tickets: Repeats{samplesOf(5 + idle)}},
		}},
		Drains:  []drain{{PerSecond: float64(perSecond - 300), Baseline: []Work{{Emails: 1000, CPU: map[string]float64{"Postgres": 1}}}}},
		Limited: &Limited{Tickets: Repeats{samplesOf(100 * idle)}, UsedPercent: []float64{float64(100 - idle)}, ThrottledPercent: []float64{float64(idle - 11)}},
		Peer: &Peer{System: []Work{{Emails: perSecond + 100, Seconds: 1}}, River: []PeerSetting{
			{Campaigns: []Work{{Emails: 10, Seconds: 1}}}, {Campaigns: []Work{{Emails: 1000, Seconds: 1}}},
		}},
		Scale: &Scale{
			Small: []Work{{Emails: 1200, Seconds: 1, PeakBytes: uint64(perSecond) * 1e6}},
			Large: []Work{{Emails: 10 * perSecond, Seconds: 9.999, PeakBytes: 1200e6}},
		},
		Marketing: &Marketing{
			Campaigns: []Work{{Emails: perSecond, Seconds: 1}},
			Baseline:  []Work{{Emails: 1000, Seconds: 1, CPU: map[string]float64{"Postgres": baselineMillis}}},
		},
	}
}

func allGoals(r *Result) []goal {
	return slices.Concat(r.mainGoals(), []goal{r.backlogGoal()}, r.otherGoals())
}

func TestGoalsAreEvaluatedByTheFigures(t *testing.T) {
	t.Parallel()
	for _, g := range allGoals(resultOf(15, 13, 1000, 1.25)) {
		require.True(t, g.Met, g)
	}
	for _, g := range allGoals(resultOf(16, 5001, 999, 1)) {
		require.NotEmpty(t, g.Measured, g)
		require.False(t, g.Met, g)
	}
	lost := resultOf(15, 13, 1000, 1.25)
	lost.Latency[0].Layouts[1].Tickets[0][0] = never
	require.False(t, lost.backlogGoal().Met, "an email that did not arrive is later than 5 s")
	for _, g := range allGoals(&Result{}) {
		require.Empty(t, g.Measured)
		require.False(t, g.Met)
	}
}
