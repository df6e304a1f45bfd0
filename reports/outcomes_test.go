package reports

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestEachPrintedRowAddsUp(t *testing.T) {
	t.Parallel()
	tags, digits := regexp.MustCompile(`<[^>]*>`), regexp.MustCompile(`\d+`)
	rapid.Check(t, func(t *rapid.T) {
		n := func() int { return rapid.OneOf(rapid.Just(0), rapid.IntRange(0, 60_000)).Draw(t, "emails") }
		o := verify.Outcomes{Delivered: 1 + n(), Cancelled: n(), Alerted: n(), Lost: n(), Pending: n(), Discarded: n(), Duplicates: n()}
		o.Confirmed = o.Delivered + o.Cancelled + o.Alerted + o.Lost + o.Pending + o.Discarded
		sc := summary.Scenario{Name: "some-row", Verdict: verify.Pass, Outcomes: o, Latency: verify.Latency{N: 9, P95: -1, Max: -1}}
		if rapid.Bool().Draw(t, "only the counts of an earlier release") {
			sc.Outcomes, sc.Counts = verify.Outcomes{}, verify.Counts{Confirmed: o.Confirmed, Delivered: n(), Unknown: n(), Lost: o.Lost}
		}
		s, width := summary.Run{Scenarios: []summary.Scenario{sc}}, rapid.IntRange(80, 120).Draw(t, "width")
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
	s := summary.Run{Scenarios: []summary.Scenario{
		{Verdict: verify.Fail, Outcomes: o, Kills: 26, Flood: &summary.Flood{Waiting: 51_000, Tickets: verify.Latency{N: 9, P95: 45}}},
		{Verdict: verify.Fail, Outcomes: o, Kills: 4, Flood: &summary.Flood{Waiting: 52_000, Tickets: verify.Latency{N: 9, P95: 999.7}}},
	}}
	require.Regexp(t, `2 failed.* 2,014 emails and SMS.* 30 kills and 80 lost replies\. 6 duplicates .* at-least-once.* 52,000 .* 1000 ms`,
		strings.Join(Conclusion(s), " "))
	require.Equal(t, "4", Assertions(s)[0].Value, "forbidden duplicates")
	require.Equal(t, "6", Assertions(s)[1].Value, "lost")
}

func TestUndecidedDuplicatesAreNeitherAllowedNorForbidden(t *testing.T) {
	t.Parallel()
	o := verify.Outcomes{Confirmed: 10, Delivered: 10, Duplicates: 5, Undecided: 2}
	s := summary.Run{Scenarios: []summary.Scenario{{Verdict: verify.Invalid, Outcomes: o}}}
	require.Contains(t, strings.Join(Conclusion(s), " "), "2 duplicates arrived that the machine was too busy to judge")
	require.Contains(t, strings.Join(Conclusion(s), " "), "3 duplicates arrived under at-least-once")
	require.Equal(t, "2 of 5 undecided", duplicates(o))
}

func TestEachLatencySaysWhetherProcessesWereKilled(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"service", "server", "none"} {
		h, said, wrong, row := sample(), "with processes being killed", "no process killed|no kills", "45 ms†.*† with kills"
		switch victim {
		case "server":
			h.Processes, h.Faults[0].Harm = nil, evidence.Breaking(evidence.Killed, evidence.RabbitMQ)
		case "none":
			h.Processes, h.Faults, said, wrong, row = nil, nil, "with no process killed", "being killed|†", "45 ms.*no kills"
		}
		latency := verify.Latency{N: 4, P95: 45}
		s := summary.Run{Scenarios: []summary.Scenario{{
			Outcomes: verify.Outcomes{Confirmed: 4, Delivered: 4, Latency: latency}, Flood: &summary.Flood{Tickets: latency},
			Measured: []verify.Measurement{{Name: "p95", Value: 7, Unit: "ms"}},
		}}}
		fromHistory(h, &s.Scenarios[0])
		var table strings.Builder
		Table(&table, s, false, 200)
		dir := write(t, s)
		files := []string{read(t, dir, "summary.md"), read(t, dir, "index.html")}
		for _, output := range append(files, table.String()) {
			require.Regexp(t, "(?s)"+row, output, victim)
			require.NotRegexp(t, wrong, output, victim)
		}
		for _, output := range files {
			require.Regexp(t, "(?s)Behind [^.]*"+said+".*7 ms, "+said, output, victim)
		}
	}
}

func TestTicketsWithALimitHaveOneP95InEveryReport(t *testing.T) {
	t.Parallel()
	for p95, shown := range map[float64]string{430: "430 ms", 6200: "6.2 s", -1: "∞"} {
		ofDelivered := verify.Latency{N: 821, P95: 245}
		s := summary.Run{Scenarios: []summary.Scenario{{
			Name: "whole-flood", Verdict: verify.Pass, P95: &verify.TicketP95{Tickets: 414, P95: p95, Limit: 5000},
			Outcomes: verify.Outcomes{Confirmed: 821, Delivered: 821, Latency: ofDelivered},
			Flood:    &summary.Flood{Waiting: 50_000, Tickets: ofDelivered},
		}}}
		var table strings.Builder
		Table(&table, s, false, 200)
		dir := write(t, s)
		for _, output := range []string{read(t, dir, "summary.md"), read(t, dir, "index.html"), table.String()} {
			require.Contains(t, output, shown)
			require.NotContains(t, output, "245 ms")
		}
		require.Regexp(t, "combined test .* "+shown, table.String())
	}
}

func TestPageOpensWithItsConclusionAndAChart(t *testing.T) {
	t.Parallel()
	s := red()
	fromHistory(sample(), &s.Scenarios[1])
	s.Scenarios[1].Kills = 9
	header, rest, _ := strings.Cut(read(t, write(t, s), "index.html"), "</header>")
	require.Regexp(t, `(?s)1 forbidden duplicate arrived.*<svg.*#kill-mid-send-at-most-once`, header, "the variant that failed")
	require.Regexp(t, `"confirmed">550<.*"delivered">540<.*"cancelled">0<.*"alerted">10<.*"lost">0<`, rest, "a narrow screen names each figure")
	require.Contains(t, rest, `bad" data-heading="duplicates">1 forbidden`)

	s.Scenarios[0].Verdict = verify.Pass
	header, _, _ = strings.Cut(read(t, write(t, s), "index.html"), "</header>")
	require.Contains(t, header, "#duplicate-events", "else that with the most kills")
}

func TestOnlyTheJSONKeepsFormerWords(t *testing.T) {
	t.Parallel()
	s := red()
	s.Scenarios[0].Measured = []verify.Measurement{{Name: "arrivals not made"}}
	dir := write(t, s)
	require.Regexp(t, "(?s)installed.*arrivals not made", read(t, dir, "summary.json"))
	for _, name := range []string{"summary.md", "index.html"} {
		require.Regexp(t, "(?s)injected.*skipped customers", read(t, dir, name))
		require.NotRegexp(t, "installed|not made", read(t, dir, name))
	}
}

func TestReportsNameTheirFolderCommitAndSkippedChecks(t *testing.T) {
	t.Parallel()
	s := red()
	s.Program = "mailproof 0123abcd"
	s.Scenarios[0].Invariants = append(s.Scenarios[0].Invariants, verify.Checked{Name: "quorum-queues", Skipped: "no queues"})
	dir := write(t, s)
	require.Contains(t, read(t, dir, "index.html"), "mailproof check "+dir+"<")
	require.Contains(t, read(t, dir, "index.html"), "1 evaluated, 1 skipped")
	require.Contains(t, read(t, dir, "summary.md"), s.Program)

	interrupted := write(t, summary.Run{Verdict: verify.Undecided, NotRun: "interrupted"})
	require.NotContains(t, read(t, interrupted, "summary.md"), "no infrastructure")
}
