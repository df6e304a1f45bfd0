package benchmarks

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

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

func chosenNames(only ...string) (names []string) {
	for _, s := range (&runner{cfg: Config{Only: only}}).chosen() {
		names = append(names, s.name)
	}
	return names
}

func TestARequiredRunAndADefaultRunMeasureEveryRequiredRow(t *testing.T) {
	t.Parallel()
	require.NoError(t, Knows([]string{"required"}))
	require.ErrorContains(t, Knows([]string{"required", "hops"}), "must stand alone")
	required := chosenNames("required")
	require.Equal(t, []string{"backlog", "latency", "queues", "dead"}, required)
	for _, row := range (&Result{}).requiredRows() {
		require.Contains(t, required, row.Section)
	}
	require.Subset(t, chosenNames(), append(required, "peer", "burst"))
	require.NotContains(t, chosenNames(), "scale")
	require.Equal(t, []string{"hops"}, chosenNames("hops"))
}

// replay runs the sections that cfg chooses without servers: each takes the figures of the published result,
// except that the dead letters take deadMillis. The section named failing fails.
type replay struct {
	cfg        Config
	revision   string
	cores      int
	deadMillis int64
	failing    string
}

func (p replay) into(t *testing.T, out string) error {
	t.Helper()
	published, err := Read(publishedResult(t))
	require.NoError(t, err)
	published.Dead.Latency = samplesOf(p.deadMillis)
	r := &runner{cfg: p.cfg, size: fullSize, result: &Result{Run: RunInfo{Revision: p.revision}, Machine: published.Machine}}
	r.cfg.Out = out
	r.cfg.Say = func(string) {}
	r.result.Machine.Cores = p.cores
	if err := r.readEarlier(r.result.Machine); err != nil {
		return err
	}
	chosen := r.chosen()
	for i, s := range chosen {
		chosen[i].measure = func(r *runner, _ context.Context) error {
			if s.name == p.failing {
				return errors.New("no broker answered")
			}
			r.result.take(s.name, published)
			return nil
		}
	}
	// The pages say how long the run took, which is always 0 s on the bubble's clock.
	synctest.Test(t, func(t *testing.T) { err = r.run(t.Context(), chosen) })
	return err
}

func bothPages(t *testing.T, out string) (first, second string) {
	t.Helper()
	return readFile(t, out), readFile(t, strings.TrimSuffix(out, ".md")+"-details.md")
}

var (
	wholeRun    = replay{revision: "commit-a", cores: 2, deadMillis: 7100}
	requiredRun = replay{cfg: Config{Only: []string{"required"}}, revision: "commit-b", cores: 8, deadMillis: 7200}
)

func TestARequiredRunWritesAllOfTheFirstPageAndKeepsTheSecond(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, wholeRun.into(t, out))
	_, secondBefore := bothPages(t, out)
	require.Empty(t, (&runner{cfg: Config{Out: out, Only: []string{"required"}}}).droppedSections())
	require.NoError(t, requiredRun.into(t, out))
	first, second := bothPages(t, out)
	require.Equal(t, secondBefore, second)
	require.Regexp(t, `(?s)with commit-a\..*\| processor \| .*, 2 cores \|`, second)
	require.Regexp(t, `(?s)p50 7.2 s.*with commit-b\..*\| processor \| .*, 8 cores \|`, first)
	require.NotRegexp(t, `commit-a|other run|[Nn]ot measured`, first)

	alone := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, requiredRun.into(t, alone))
	require.Equal(t, readFile(t, alone), first, "the earlier run adds nothing to the first page")

	saved, err := Read(filepath.Join(filepath.Dir(out), "doc.json"))
	require.NoError(t, err)
	rendered := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, WriteDocument(saved, rendered))
	firstAgain, secondAgain := bothPages(t, rendered)
	require.Equal(t, first, firstAgain)
	require.Equal(t, second, secondAgain)

	require.NoError(t, wholeRun.into(t, out))
	require.NotContains(t, readFile(t, out), "commit-b", "a whole run replaces both pages")
}

func TestAFailedRequiredSectionIsNotFilledFromAnotherRun(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, wholeRun.into(t, out))
	failed := requiredRun
	failed.failing = "dead"
	require.ErrorContains(t, failed.into(t, out), "no broker answered")
	first, second := bothPages(t, out)
	require.Contains(t, first, "dead-letter queue | not measured |")
	require.NotContains(t, second, "no broker answered")
}

func TestARequiredRunKeepsOnlyAResultThatHasMore(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, requiredRun.into(t, out))
	later := requiredRun
	later.revision = "commit-c"
	require.NoError(t, later.into(t, out))
	first, second := bothPages(t, out)
	require.NotContains(t, first+second, "commit-b")

	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(out), "doc.json"), []byte(`{"schema": 1}`), 0o644))
	require.ErrorContains(t, later.into(t, out), "the second page cannot be kept")
}
