package benchmarks

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFirstPageHasTheRequiredMeasurementsBeforeAnyGoal(t *testing.T) {
	t.Parallel()
	layout := func(name string, ms ...int64) Layout { return Layout{Name: name, Tickets: Repeats{samplesOf(ms...)}} }
	r := &Result{
		Backlog: &Comparison{Flood: 50_000, Layouts: []Layout{layout(idleLayout, 14, 23), layout(shippedLayout, 17, 32)}},
		Latency: []Comparison{
			{Flood: 50_000, Layouts: []Layout{
				layout(idleLayout, 12, 21), layout(shippedLayout, 15, 28), layout(noRateLimitLayout, 29, 76),
				layout(onePoolLayout, 25, 45), layout(oneQueueLayout, 164_000, 167_000),
			}},
			{Flood: 10_000, EmailMillis: 200, Layouts: []Layout{layout(shippedLayout, 220, 5000), layout(onePoolLayout, 281, 354)}},
		},
		Queues: []QueueRate{
			{Prefetch: 1, Consumers: 2, System: 695}, {Prefetch: 50, Consumers: 2, System: 1730}, {Prefetch: 1, Consumers: 8, System: 9},
		},
		Dead:     &Dead{DelaysMillis: []int64{1000, 2000}, Latency: samplesOf(3040)},
		Sections: []SectionOutcome{{Name: "dead", Later: &Later{Revision: "an older commit"}}},
	}
	text, err := markdown(r, firstPage, "doc.md")
	require.NoError(t, err)
	for _, want := range []string{
		"idle | **p50 14 ms, p95 23 ms** | p95 < 5 s: met |",
		"50,000 marketing emails | **p50 17 ms, p95 32 ms** | p95 < 5 s: met |",
		"| Idle | **p50 12 ms, p95 21 ms** | p95 < 5 s: met |\n" +
			"| As shipped | **p50 15 ms, p95 28 ms** | p95 < 5 s: met |\n" +
			"| Before the split: one pool | **p50 25 ms, p95 45 ms** | p95 < 5 s: met |\n" +
			"| Before the split: one queue | **p50 164 s, p95 167 s** | p95 < 5 s: missed",
		"Separate pools without the rate limit had p50 29 ms, p95 76 ms",
		"| Separate pools | **p50 220 ms, p95 5 s** | p95 < 5 s: **missed** |",
		"Ticket queue's throughput | not measured |",
		"up to 2 / 32 SMTP connections | **695 / 1730 emails/s** |",
		"(other run) | **p50 3.04 s, p95 3.04 s** | 3 s, the sum of the delays (1 s + 2 s) |",
		"an older commit",
		"**misses 1 of the 1 measured**: [the second page](doc-details.md)", // 32 ms is 1.39 times the idle p95
	} {
		require.Contains(t, text, want)
	}
	drawn := string(latencyPicture(r))
	require.Contains(t, drawn, "p50 15 ms, p95 28 ms")
	require.NotContains(t, drawn, "p95 32 ms", "that is from another experiment")
}

func TestTheRateToPlanWithIsTheLowestOfTheBursts(t *testing.T) {
	t.Parallel()
	burst := func(notifyds int, seconds float64) burstCase {
		return burstCase{Notifyds: notifyds, System: burstRuns{{Tickets: make(Samples, 1000), DueSeconds: 2, LastSeconds: seconds}}}
	}
	tuned := burst(1, 50)
	tuned.Consumers = 2
	r := &Result{Burst: []burstCase{burst(0, 2), burst(1, 5), tuned}, SlowBurst: []burstCase{burst(0, 2.5), burst(1, 4), {Notifyds: 3}}}
	require.Equal(t, "400 tickets/s for monolithd, 200 tickets/s for 1 notifyd", r.planningRates())
	r.SlowBurst = nil
	require.Equal(t, "at least 500 tickets/s for monolithd, 200 tickets/s for 1 notifyd", r.planningRates(), "monolithd has kept up")
	require.Empty(t, (&Result{}).planningRates())
}

func TestADefaultRunMeasuresEveryRequiredRow(t *testing.T) {
	t.Parallel()
	r := &Result{}
	for _, row := range slices.Concat(r.requiredRows(), r.splitExperiment().Rows, r.scarceExperiment().Rows) {
		require.Contains(t, Sections(), row.Section)
		require.NotContains(t, optional, row.Section)
	}
}
