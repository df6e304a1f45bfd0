package reports

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/verify"
)

func TestEachPrintedRowAddsUp(t *testing.T) {
	t.Parallel()
	tags, digits := regexp.MustCompile(`<[^>]*>`), regexp.MustCompile(`\d+`)
	rapid.Check(t, func(t *rapid.T) {
		n := func() int { return rapid.OneOf(rapid.Just(0), rapid.IntRange(0, 60_000)).Draw(t, "emails") }
		o := verify.Outcomes{Delivered: 1 + n(), Cancelled: n(), Alerted: n(), Lost: n(), Pending: n(), Discarded: n(), Duplicates: n()}
		o.Confirmed = o.Delivered + o.Cancelled + o.Alerted + o.Lost + o.Pending + o.Discarded
		sc := Scenario{Name: "some-row", Verdict: verify.Pass, Outcomes: o, Latency: Latency{N: 9, P95: -1, Max: -1}}
		if rapid.Bool().Draw(t, "only the counts of an earlier release") {
			sc.Outcomes, sc.Counts = verify.Outcomes{}, Counts{Confirmed: o.Confirmed, Delivered: n(), Unknown: n(), Lost: o.Lost}
		}
		s, width := Summary{Scenarios: []Scenario{sc}}, rapid.IntRange(80, 120).Draw(t, "width")
		var table strings.Builder
		Table(&table, s, false, width)
		require.LessOrEqual(t, text.LongestLineLen(table.String()), width)
		markdown, err := markdownReport(s)
		require.NoError(t, err)
		page, err := htmlReport("run", s)
		require.NoError(t, err)
		for _, output := range []string{table.String(), string(markdown), tags.ReplaceAllString(string(page), " ")} {
			require.NotContains(t, output, "∞")
			_, row, _ := strings.Cut(strings.ReplaceAll(output, ",", ""), sc.Name)
			cells, sum := digits.FindAllString(row, 1+len(columns(withOutcomes(s)))), 0
			for _, cell := range cells[1:] {
				count, _ := strconv.Atoi(cell)
				sum += count
			}
			require.Equal(t, []any{strconv.Itoa(o.Confirmed), o.Confirmed}, []any{cells[0], sum}, output)
		}
	})
}

func TestConclusionAddsAllVariantsAndNamesTheSlowestFlood(t *testing.T) {
	t.Parallel()
	o := verify.Outcomes{Confirmed: 1010, SMS: 10, Delivered: 1007, Lost: 3, Duplicates: 5, Forbidden: 2, LostReplies: 40}
	s := Summary{Scenarios: []Scenario{
		{Verdict: verify.Fail, Outcomes: o, Kills: 26, Flood: &Flood{Waiting: 51_000, Tickets: Latency{N: 9, P95: 45}}},
		{Verdict: verify.Fail, Outcomes: o, Kills: 4, Flood: &Flood{Waiting: 52_000, Tickets: Latency{N: 9, P95: 999.7}}},
	}}
	require.Regexp(t, `2 failed.* 2,000 emails and 20 SMS .* 30 kills and 80 lost replies\. 6 were lost\. 10 duplicates .* forbids 4\..* 52,000 .* 1000 ms`,
		strings.Join(s.Conclusion(), " "))
}

func TestReportsNameTheirFolderCommitAndSkippedChecks(t *testing.T) {
	t.Parallel()
	s := red()
	s.Program = "mailproof 0123abcd"
	s.Scenarios[0].Invariants = append(s.Scenarios[0].Invariants, Checked{Name: "quorum-queues", Skipped: "no queues"})
	dir := write(t, s)
	require.Contains(t, read(t, dir, "index.html"), "mailproof check "+dir+"<")
	require.Contains(t, read(t, dir, "index.html"), "1 evaluated, 1 skipped")
	require.Contains(t, read(t, dir, "summary.md"), s.Program)

	interrupted := write(t, Summary{Verdict: verify.Undecided, NotRun: "interrupted"})
	require.NotContains(t, read(t, interrupted, "summary.md"), "no infrastructure")
}
