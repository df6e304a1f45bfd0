package reports

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestEachReportHasTheSearchAndBothRunsAndOpensWithItsFindings(t *testing.T) {
	t.Parallel()
	first := summary.Scenario{Verdict: verify.Invalid, Findings: []verify.Finding{{Invariant: "on-time", Verdict: verify.Invalid, Text: "late beside others"}}}
	sum := summary.Run{
		Verdict: verify.Fail,
		Scenarios: []summary.Scenario{
			{Name: "green", Verdict: verify.Pass, First: &first},
			{Name: "red", Verdict: verify.Fail, Findings: []verify.Finding{{Invariant: "nothing-lost", Verdict: verify.Fail, Text: "a ticket is gone"}}},
		},
		Search: &summary.Search{Verdict: verify.Fail, Schedules: 4, Tried: []string{"a", "b"}, NotTried: []string{"c"}, Story: "one customer\n<script>x</script>\n"},
	}
	dir := t.TempDir()
	require.NoError(t, Write(dir, sum))
	for _, name := range []string{"index.html", "summary.md", "junit.xml"} {
		body, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		text := string(body)
		require.Contains(t, text, "late beside others", name)
		require.Contains(t, text, "2 of 3 kinds of fault", name)
		if name != "junit.xml" {
			require.Less(t, strings.Index(text, "a ticket is gone"), strings.Index(text, "green"), name)
			require.Less(t, strings.Index(text, "one customer"), strings.Index(text, "green"), name)
		}
		if name != "summary.md" { // which has it in a code block
			require.NotContains(t, text, "<script>", name)
		}
	}
	saved, err := summary.Read(dir)
	require.NoError(t, err)
	require.Equal(t, sum.Search, saved.Search)
	require.Equal(t, first.Findings, saved.Scenarios[0].First.Findings)
}

func TestTheSearchLineCountsTheSchedulesInWhichAFaultMetNoEmail(t *testing.T) {
	t.Parallel()
	require.Contains(t, SearchLine(&summary.Search{Schedules: 9, Idle: 2}), "; in 2, a fault met no email")
	require.NotContains(t, SearchLine(&summary.Search{Schedules: 9}), "no email")
}

func TestTheConclusionNamesTheFewKindsOfFaultThatWereNotTried(t *testing.T) {
	t.Parallel()
	last := func(verdict verify.Verdict, notTried ...string) string {
		sentences := Conclusion(summary.Run{Search: &summary.Search{Verdict: verdict, Schedules: 1, Tried: []string{"a"}, NotTried: notTried}})
		return sentences[len(sentences)-1]
	}
	require.Equal(t, "Not tried: b, c.", last(verify.Pass, "b", "c"))
	require.Equal(t, "The report names the kinds that were not tried.", last(verify.Pass, make([]string, maxNamed+1)...))
	require.Contains(t, last(verify.Pass), "1 of 1 kinds of fault were tried")
	require.Contains(t, last(verify.Fail, "b"), "The search failed")
}
