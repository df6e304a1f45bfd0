package benchmarks

import (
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
				layout(idleLayout, 12, 21), layout(shippedLayout, 15, 28), layout("no rate limit", 29, 76),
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
		"were measured apart", // as in every result of an earlier release
		"**p50 25 ms, p95 45 ms** | p95 < 5 s: met |",
		"**p50 164 s, p95 167 s** | p95 < 5 s: missed",
		"**p50 220 ms, p95 5 s** | p95 < 5 s: **missed** |",
		"Ticket queue's throughput | not measured |",
		"up to 2 / 32 SMTP connections | **695 / 1730 emails/s** |",
		"(other run) | **p50 3.04 s, p95 3.04 s** | 3 s, the sum of the delays (1 s + 2 s) |",
		"an older commit",
		"(doc-details.md)",
	} {
		require.Contains(t, text, want)
	}
	require.NotContains(t, text+string(latencyPicture(r)), "28 ms", "the shipped layout has one p95")

	details, err := markdown(r, detailsPage, "doc.md")
	require.NoError(t, err)
	require.Contains(t, details, "**misses 1 of the 1 measured**") // 32 ms is 1.39 times the idle p95
	require.Contains(t, details, "| no rate limit | 1 × 2 | 29 ms | 76 ms |")
}

func TestADefaultRunMeasuresEveryRequiredRow(t *testing.T) {
	t.Parallel()
	require.NotContains(t, optional, "latency")
	r := &Result{}
	for _, row := range r.requiredRows() {
		require.Contains(t, Sections(), row.Section)
		require.NotContains(t, optional, row.Section)
	}
}
