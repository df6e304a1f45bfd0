package reports

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func crashed() summary.Scenario {
	symptoms := slices.Repeat([]verify.Finding{{Invariant: "quiesced", Verdict: verify.Fail, Text: "a symptom"}}, verify.MaxFindings)
	return summary.Scenario{
		Name: "lost-reply", Policy: "at-most-once", Verdict: verify.Fail, Dir: "variant",
		Findings:   append(symptoms, verify.Finding{Invariant: verify.NoCrash, Verdict: verify.Fail, Text: "no seat, at render.go:42"}),
		Invariants: []verify.Checked{{Name: "quiesced", Findings: 275}, {Name: verify.NoCrash, Findings: 1}},
	}
}

func TestFailedChecksAddUpOverVariantsAndTheSearch(t *testing.T) {
	t.Parallel()
	late := summary.Scenario{Name: "late", Verdict: verify.Invalid, Findings: []verify.Finding{{Invariant: "quiesced", Verdict: verify.Invalid}}}
	skipped := summary.Scenario{Verdict: verify.SkippedRun, Findings: []verify.Finding{{Invariant: "harness", Verdict: verify.SkippedRun}}}
	s := summary.Run{Scenarios: []summary.Scenario{late, skipped, crashed()}, Search: &summary.Search{Failed: crashed().FailedChecks()}}
	var lines []string
	for _, c := range s.FailedChecks() {
		lines = append(lines, FailedCheckLine(c))
	}
	require.Equal(t, []string{
		"no-crash: 2 findings in lost-reply/at-most-once and 1 more",
		"all-finished: 551 findings in lost-reply/at-most-once and 2 more",
	}, lines)
}

func TestTheReportBeginsWithTheCrashCountsEveryFindingAndLinksTheLogs(t *testing.T) {
	t.Parallel()
	search := &summary.Search{Verdict: verify.Pass}
	search.Add(&summary.Search{Verdict: verify.Fail, Failed: crashed().FailedChecks(), Evidence: "7"}, "monolith")
	for folder, s := range map[string]summary.Run{
		"variant":    {Verdict: verify.Fail, Scenarios: []summary.Scenario{crashed()}},
		"monolith/7": {Verdict: verify.Fail, Search: search},
	} {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, folder), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, folder, "notifyd-1.log"), []byte("panic"), 0o600))
		require.NoError(t, Write(dir, s))
		page := read(t, dir, "index.html")
		require.Contains(t, page, "The system crashed: no seat, at render.go:42.")
		require.Regexp(t, `(?s)<h2>Findings.*no seat.*href="`+folder+`/notifyd-1.log".*a symptom.*And 274 more of this check`, page)
		require.Regexp(t, `(?s)no seat.*a symptom \(and 274 more`, read(t, dir, "summary.md"))
	}
	require.Contains(t, read(t, write(t, summary.Run{Scenarios: []summary.Scenario{crashed()}}), "index.html"), "And 251 more;")
}
