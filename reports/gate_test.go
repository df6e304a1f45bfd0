package reports

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports/junit"
)

func aGate() summary.Gate {
	return summary.Gate{
		Verdict: verify.Fail,
		Criteria: []summary.Criterion{
			{
				ID: "AC1", Text: "one email", Verdict: verify.Pass, Figure: "550 of 550 emails once", Variants: []string{"duplicate-events/at-least-once"},
				Evidence: []string{"duplicate-events-at-least-once/history.jsonl"}, Seconds: 20,
			},
			{
				ID: "AC3", Text: "killed | while sending", Verdict: verify.Fail, Reason: "nothing-lost ticket:1: \x01lost\nstory", Figure: "26 SIGKILLs",
				Variants: []string{"kill-mid-send/at-least-once", "kill-mid-send/at-most-once"}, Evidence: []string{"kill-mid-send-at-least-once/history.jsonl", "kill-mid-send-at-most-once/history.jsonl"},
				Findings: []verify.Finding{{Invariant: "nothing-lost", Verdict: verify.Fail, Key: "ticket:1", Text: "\x01lost\nstory"}},
				Command:  "mailproof gate --only AC3 --seed 7",
			},
			{ID: "AC4", Text: "attempts", Verdict: verify.SkippedRun, Reason: "the delays were 1s"},
			{ID: "AC7", Text: "replay", Verdict: verify.Invalid, Reason: "the run holds no variant dlq-replay/at-least-once", Command: "mailproof gate --only AC7 --seed 7"},
		},
	}
}

func TestTheGateIsWrittenForMachinesAndForPeople(t *testing.T) {
	page := filepath.Join(t.TempDir(), "job.md")
	t.Setenv("GITHUB_STEP_SUMMARY", page)
	g := aGate()
	g.Short, g.Only = true, []string{"AC1", "AC3", "AC4", "AC7"}
	s := summary.Run{Verdict: verify.Fail, Seed: 7, Gate: &g}
	dir := write(t, s)
	require.NoError(t, AppendJobSummary(s))

	back, err := summary.Read(dir)
	require.NoError(t, err)
	require.Equal(t, g.Criteria[1], back.Gate.Criteria[1])

	onPage, err := os.ReadFile(page)
	require.NoError(t, err)
	md := read(t, dir, "summary.md")
	require.Contains(t, md, string(onPage))
	require.Contains(t, md, "| AC1 | one email | **pass** | 550 of 550 emails once | duplicate-events-at-least-once/history.jsonl |")
	require.Contains(t, md, `killed \| while sending`)
	require.Contains(t, md, ShortNote)
	require.Contains(t, md, "Only AC1, AC3, AC4, AC7")
	require.Contains(t, md, "Run it again: `mailproof gate --only AC3 --seed 7`")
	require.Contains(t, read(t, dir, "index.html"), "1 of 4 criteria passed")

	var suites junit.Suites
	require.NoError(t, xml.Unmarshal([]byte(read(t, dir, "junit.xml")), &suites))
	require.Equal(t, []int{4, 1, 1, 1}, []int{suites.Tests, suites.Failures, suites.Errors, suites.Skipped})
	cases := suites.Suites[0].Cases
	require.Contains(t, cases[0].Out, "550 of 550 emails once")
	require.Contains(t, cases[1].Failure.Text, "run it again: mailproof gate --only AC3 --seed 7")
	require.Contains(t, cases[3].Error.Message, "the run holds no variant")
}
