package benchmarks

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/committed"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	body, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(body)
}

// publishedResult returns the path of the published JSON, whatever "make bench" has measured here since.
func publishedResult(t *testing.T) string {
	t.Helper()
	return committed.Copy(t, "docs/benchmarks/m06-notification.json")
}

// TestPublishedResultIsRenderedAgain: the saved result of the published document
// still gives that document, with all of its sections.
func TestPublishedResultIsRenderedAgain(t *testing.T) {
	t.Parallel()
	r, err := Read(publishedResult(t))
	require.NoError(t, err)
	dir := t.TempDir()
	out := filepath.Join(dir, "m06-notification.md")
	require.NoError(t, WriteDocument(r, out))
	for _, ending := range []string{".md", ".svg", "-details.md", "-details.svg"} {
		text := readFile(t, filepath.Join(dir, "m06-notification"+ending))
		require.Equal(t, text, committed.Text(t, "docs/benchmarks/m06-notification"+ending),
			"run: mailproof bench --render docs/benchmarks/m06-notification.json && git add docs/benchmarks")
		require.NotRegexp(t, "[Nn]ot measured|is incomplete|NaN|%!|<no value>", text)
	}
	for _, row := range r.requiredRows() {
		ran := slices.ContainsFunc(r.Sections, func(s SectionOutcome) bool { return s.Name == row.Section })
		require.Equal(t, ran, row.Measured != "", row.What)
	}

	require.NoError(t, r.Save(filepath.Join(dir, "again.json")))
	savedAlike := readFile(t, filepath.Join(dir, "again.json")) == committed.Text(t, "docs/benchmarks/m06-notification.json")
	require.True(t, savedAlike, "the published JSON is not in the form that Save writes")
	again, err := Read(filepath.Join(dir, "again.json"))
	require.NoError(t, err)
	require.Equal(t, r, again)
}

func TestTheReadmeQuotesThePublishedLatency(t *testing.T) {
	t.Parallel()
	r, err := Read(publishedResult(t))
	require.NoError(t, err)
	p95 := cmp.Or(r.requiredRun, r).backlog().tickets(shippedLayout).Pooled().P95().Median
	require.Regexp(t, fmt.Sprintf(`\b%.0f ms\b`, p95), committed.Text(t, "README.md"), "copy the figure into README.md, and git add it")
}

func TestTheReadmeQuotesThePublishedKills(t *testing.T) {
	t.Parallel()
	r, err := Read(publishedResult(t))
	require.NoError(t, err)
	byPolicy := map[string]killedRow{}
	for _, row := range r.Peer.killedRows() {
		byPolicy[row.Policy] = row
	}
	require.Zero(t, byPolicy["at-most-once"].Duplicates.Max)
	span := func(s Spread) string {
		if s.Min == s.Max {
			return number(s.Min)
		}
		return number(s.Min) + " to " + number(s.Max)
	}
	figures := []string{
		strconv.Itoa(byPolicy[""].Campaigns),
		span(byPolicy[""].Duplicates),
		span(byPolicy["at-least-once"].Duplicates),
		span(byPolicy["at-most-once"].Undelivered),
	}
	line := regexp.MustCompile(`(?m)^.*m06-notification-details\.md#a-campaign\).*$`).FindString(committed.Text(t, "README.md"))
	require.NotEmpty(t, line, "README.md must link to the measured campaigns")
	pattern := ""
	for _, figure := range figures {
		pattern += `\b` + regexp.QuoteMeta(figure) + `\b.*`
	}
	require.Regexp(t, pattern, line, "copy %q into README.md in this order, and git add it", figures)
}

func TestOptionalSectionsLeaveNoHoles(t *testing.T) {
	t.Parallel()
	r, err := Read(publishedResult(t))
	require.NoError(t, err)
	for _, name := range append([]string{recovery}, optional...) {
		r.take(name, &Result{})
	}
	text, err := markdown(r, detailsPage, "")
	require.NoError(t, err)
	require.NotRegexp(t, `(?i)not measured|recovery|ten times|load average|\n\n\n|.\n#`, text)
	require.Contains(t, text, r.Run.Revision+". **No process was killed")
}

func TestDocumentOfAFailedRunSaysSo(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "empty.md")
	failed := []SectionOutcome{{Name: "hops", Error: "no broker answered"}, {Name: "burst", Error: "no peer"}, {Name: "dead", Error: "no queue"}}
	require.NoError(t, WriteDocument(&Result{Sections: failed}, out))
	first, details := readFile(t, out), readFile(t, strings.TrimSuffix(out, ".md")+"-details.md")
	require.Contains(t, details, "Not measured: no broker answered.")
	require.Equal(t, 4, strings.Count(details, "| not measured |"))
	require.Contains(t, details, "`burst` is incomplete:** no peer.")
	require.Contains(t, first, "`dead` is incomplete:** no queue.")
	require.NotContains(t, first, "no peer", "the first page has no burst")
	require.Equal(t, 7, strings.Count(first, "| not measured |"))
	require.NotContains(t, first, ": met")
}

func TestResultOfAnotherVersionIsRejected(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "old.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"schema": 1}`), 0o644))
	_, err := Read(path)
	require.ErrorContains(t, err, "schema")
}

func TestARunOfSomeSectionsKnowsWhichItDiscards(t *testing.T) {
	t.Parallel()
	published := strings.TrimSuffix(publishedResult(t), ".json") + ".md"
	dropped := func(cfg Config) []string { return (&runner{cfg: cfg}).droppedSections() }
	hops := []string{"hops"}
	require.Contains(t, dropped(Config{Out: published, Only: hops}), "burst")
	require.NotContains(t, dropped(Config{Out: published, Only: hops}), "hops")
	require.Empty(t, dropped(Config{Out: published, Only: hops, Merge: true}))
	require.Empty(t, dropped(Config{Out: published}))
	require.Empty(t, dropped(Config{Out: filepath.Join(t.TempDir(), "new.md"), Only: hops}))
}
