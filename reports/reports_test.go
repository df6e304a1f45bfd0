package reports

import (
	"encoding/json"
	"encoding/xml"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports/junit"
)

// red is a run with everything in it that a report can show.
func red() summary.Run {
	broken := summary.Scenario{
		Name: "kill-mid-send", Title: "the mail service is killed while it sends", Verdict: verify.Fail, Seconds: 61.5, Seed: 7,
		Policy: "at-most-once", Guarantee: "Plain mail server, at-most-once: at most one copy.",
		Findings: []verify.Finding{{
			Invariant: "duplicates-explained", Verdict: verify.Fail, Key: "ticket:<b>&1",
			Text:     "2 copies were kept\x00, 1 is allowed <script>alert(1)</script>",
			Timeline: []string{"+0.0 ms client  confirm", "+9.9 ms server  stored <first>"},
		}},
		Faults: []summary.FaultResult{
			{Name: "kill-while-held", Outcome: evidence.Installed, Witness: "24 sessions held", Count: 24},
			{Name: "kill-at-random", Outcome: evidence.Indeterminate, Reason: "inject: no such process"},
		},
		Counts:     verify.Counts{Confirmed: 550, Delivered: 540, Duplicates: 1, Unknown: 10},
		Latency:    verify.Latency{N: 550, P50: 41.2, P95: -1, P99: -1, Max: -1},
		Measured:   []verify.Measurement{{Name: "notifyd CPU", Value: 12.345, Unit: "%", Note: "of one core"}},
		Command:    "mailproof chaos --scenario kill-mid-send/at-most-once --seed 7",
		Invariants: []verify.Checked{{Name: "duplicates-explained", Statement: "one copy", Looked: 550, Findings: 1}},
		Queues:     []evidence.QueueState{{Name: "q.notify.ticket", Type: "quorum", Members: 3}},
		Dir:        "kill-mid-send-at-most-once",
	}
	shown := broken.Faults
	fromHistory(sample(), &broken)
	broken.Faults = shown
	green := summary.Scenario{Name: "duplicate-events", Title: "duplicates", Policy: "at-least-once", Verdict: verify.Pass, Seconds: 20, Seed: 7, Counts: verify.Counts{Confirmed: 520, Delivered: 520}, Latency: verify.Latency{N: 520, P50: 20, P95: 44.4, P99: 80, Max: 1234}}
	vague := summary.Scenario{Name: "kill-mid-send", Title: "killed", Policy: "at-least-once", Verdict: verify.Invalid, Seconds: 1, Seed: 7, Command: "again"}
	return summary.Run{
		Verdict: verify.Fail, Seed: 7, Seconds: 100, RunID: "r1", Command: "mailproof chaos --seed 7",
		Versions:  infra.Versions{Postgres: "15.14", RabbitMQ: "3.10.8", Kafka: "4.3.1"},
		Scenarios: []summary.Scenario{broken, green, vague},
	}
}

// sample is a history of four emails: one copy, two copies, none, none.
func sample() *evidence.History {
	const ms = int64(time.Millisecond)
	at := func(n int64) int64 { return 1_000_000 + n*ms }
	records := []evidence.Record{
		{T: at(0), Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "kill-mid-send", Policy: "at-most-once", Server: "plain", Wall: time.Unix(0, 0)}},
		{T: at(0), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "start"}},
		{T: at(100), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "faults"}},
		{T: at(9000), Kind: evidence.KindFault, Fault: &evidence.Fault{
			Name: "kill-while-held", Target: "notifyd", Start: at(100), End: at(8000), Outcome: evidence.Installed, Witness: "w", Count: 24,
		}},
		{T: at(300), Kind: evidence.KindProcess, Process: &evidence.Process{Name: "notifyd", PID: 9, Event: "killed"}},
		{T: at(9500), Kind: evidence.KindFinal, Final: &evidence.Final{Queues: []evidence.QueueState{{Name: "q.notify.ticket", Type: "quorum", Members: 3}}}},
	}
	for i, key := range []string{"a", "b", "c", "d"} {
		n := int64(200 + 100*i)
		records = append(records, evidence.Record{T: at(n + 5), Kind: evidence.KindOp, Op: &evidence.Op{
			Name: "confirm", Key: key, Booking: key, Intended: at(n), Call: at(n), Return: at(n + 5), Outcome: evidence.OpOK,
		}})
		for range map[string]int{"a": 1, "b": 2}[key] {
			records = append(records, evidence.Record{T: at(n + 50), Kind: evidence.KindAttempt, Attempt: &evidence.Attempt{
				ID: n, Key: key, From: at(n + 20), DotAt: at(n + 40), To: at(n + 50), Stored: true,
			}})
		}
	}
	return evidence.FromRecords(records)
}

func fromHistory(h *evidence.History, sc *summary.Scenario) {
	summary.FromHistory(verify.NewEvidence(h, verify.ColumnsOf(h)), sc)
}

func write(t *testing.T, s summary.Run) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, Write(dir, s))
	return dir
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	body, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(body)
}

func TestSummaryHasTheAgreedShape(t *testing.T) {
	var got map[string]any
	require.NoError(t, json.Unmarshal([]byte(read(t, write(t, red()), "summary.json")), &got))
	require.Equal(t, "fail", got["verdict"])
	require.EqualValues(t, 7, got["seed"])
	require.EqualValues(t, 100, got["seconds"])
	versions := got["versions"].(map[string]any)
	for _, name := range []string{"postgres", "rabbitmq", "kafka"} {
		require.NotEmpty(t, versions[name], name)
	}
	list := got["scenarios"].([]any)
	require.Len(t, list, 3)
	for _, entry := range list {
		sc := entry.(map[string]any)
		for _, name := range []string{"name", "verdict", "seconds", "seed", "policy", "findings", "faults", "counts", "latency_ms"} {
			require.Contains(t, sc, name)
		}
		require.IsType(t, []any{}, sc["findings"], "a list, also when it is empty")
		require.IsType(t, []any{}, sc["faults"])
		for _, name := range []string{"confirmed", "delivered", "duplicates", "lost", "unknown", "dead", "cancelled"} {
			require.Contains(t, sc["counts"], name)
		}
		for _, name := range []string{"n", "p50", "p95", "p99", "max"} {
			require.Contains(t, sc["latency_ms"], name)
		}
	}
	fault := list[0].(map[string]any)["faults"].([]any)[0].(map[string]any)
	require.Equal(t, "kill-while-held", fault["name"])
	require.Equal(t, "installed", fault["outcome"])
	require.Equal(t, "24 sessions held", fault["witness"])
}

func TestJUnitIsWellFormedAndKeepsFailuresAndErrorsApart(t *testing.T) {
	body := read(t, write(t, red()), "junit.xml")
	var got junit.Suites
	require.NoError(t, xml.Unmarshal([]byte(body), &got))
	require.Equal(t, 3, got.Tests)
	require.Equal(t, 1, got.Failures)
	require.Equal(t, 1, got.Errors, "invalid is no failure of the system")
	require.Len(t, got.Suites, 2)
	failed := got.Suites[0].Cases[0]
	require.Equal(t, "kill-mid-send/at-most-once", failed.Name)
	require.Contains(t, failed.Failure.Text, "<script>", "escaped, not dropped")
	require.Contains(t, failed.Failure.Text, "--scenario kill-mid-send/at-most-once --seed 7")
	require.NotContains(t, body, "\x00")
	dec := xml.NewDecoder(strings.NewReader(body))
	for {
		if _, err := dec.Token(); err == io.EOF {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestPageShowsFindingsAndEscapesThem(t *testing.T) {
	page := read(t, write(t, red()), "index.html")
	require.NotContains(t, page, "<script>alert")
	require.Contains(t, page, "&lt;script&gt;alert(1)&lt;/script&gt;")
	require.Contains(t, page, "ticket:&lt;b&gt;&amp;1")
	require.Contains(t, page, "stored &lt;first&gt;")
	require.Contains(t, page, "24 sessions held")
	require.Contains(t, page, "no effect was seen: inject: no such process")
	require.Contains(t, page, "--scenario kill-mid-send/at-most-once --seed 7")
	require.Contains(t, page, "Plain mail server, at-most-once")
	require.NotContains(t, page, "http://", "the page needs nothing from elsewhere")
	require.NotContains(t, page, "https://")
	require.Contains(t, page, `class="duplicated" d="M`)
	require.Contains(t, page, `class="missing" d="M`)
	require.NotContains(t, page, "ZgotmplZ", "nothing was evaluated unsafe and replaced")
}

// A finding quotes what a mail server replied, and a key what a client chose.
func TestForeignTextStaysText(t *testing.T) {
	const hostile = "a | b `c` [here](http://evil.example) <img src=x> \x1b[2J\u009b1A\u202egnp"
	s := red()
	finding := verify.Finding{Invariant: "nothing-lost", Verdict: verify.Fail, Key: hostile, Text: hostile, Timeline: []string{hostile}}
	s.Scenarios[0].Findings = []verify.Finding{finding}
	s.Scenarios[0].Faults[0].Witness, s.NotRun = hostile, hostile
	s.Gate = &summary.Gate{Verdict: verify.Fail, Criteria: []summary.Criterion{{ID: "AC1", Verdict: verify.Fail, Reason: hostile, Findings: []verify.Finding{finding}}}}
	dir := write(t, s)
	for _, name := range []string{"summary.md", "index.html", "junit.xml"} {
		require.NotRegexp(t, "[\x1b\u009b\u202e]", read(t, dir, name), name)
	}
	md := read(t, dir, "summary.md")
	require.NotContains(t, md, "[here](")
	require.NotRegexp(t, `[^\\]<img`, md)
	require.NotContains(t, md, "a | b")
	var lines strings.Builder
	GateLines(&lines, dir, *s.Gate, false)
	require.NotRegexp(t, "[\x1b\u009b\u202e]", lines.String())
}

func TestTableHasARowPerVariant(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	Table(&b, red(), false, 0)
	require.NotContains(t, b.String(), "\x1b", "no colours where none are asked for")
	for _, row := range []string{"fail kill-mid-send/at-most-once", "invalid kill-mid-send/at-least-once", "pass duplicate-events"} {
		require.Regexp(t, "(?m)^"+row+" ", b.String(), "the policy is left out where the run has only one")
	}
}

// TestTableFits: with long names and a long verdict no line is wider
// than the terminal, or than a log's page where there is none, and nothing is cut.
func TestTableFits(t *testing.T) {
	t.Parallel()
	s := summary.Run{Scenarios: []summary.Scenario{{
		Name: "crash-session", Policy: "idempotent", Verdict: verify.HarnessError, Seconds: 1234,
		Counts: verify.Counts{Confirmed: 50549, Due: 50549, Delivered: 50550, Unknown: 1234, Dead: 5678},
	}}}
	for width, bound := range map[int]int{80: 80, 120: 120, 0: plainWidth} {
		for _, colours := range []bool{false, true} {
			var b strings.Builder
			Table(&b, s, colours, width)
			require.LessOrEqual(t, text.LongestLineLen(b.String()), bound, "width %d:\n%s", width, b.String())
			require.Contains(t, b.String(), "50,549")
		}
	}
}

func TestChartDrawsEachMailOnce(t *testing.T) {
	var sc summary.Scenario
	fromHistory(sample(), &sc)
	c := drawChart(sc.Timeline)
	require.Equal(t, 1, strings.Count(c.Delivered, "M"))
	require.Equal(t, 1, strings.Count(c.Duplicated, "M"))
	require.Equal(t, 2, strings.Count(c.Missing, "l5 5"))
	require.Len(t, c.Bands, 1)
	require.Len(t, c.Kills, 1)
	require.Positive(t, c.Bands[0].W)
	require.False(t, drawChart(nil).Drawn)
	require.True(t, drawChart(&summary.Timeline{Limit: 5000}).Drawn, "no ticket is left")
}
