package testreport

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func TestThePageLinksLogsAndKeepsTextAsText(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"web #1.log": "x", "empty.log": "", "record.json": "{}", "written/var/out.txt": "x"} {
		file := filepath.Join(dir, "refused", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	m := fixture.RejectedMail(1, 2, 451)
	m.Name, m.Moments[0].Text = "<script>", `"><script>`
	require.NoError(t, Write(dir, result.Application{Verdict: verify.Fail, Faults: []result.Fault{
		{Name: "refused", Verdict: verify.Fail, Emails: []result.Mail{m}},
	}}))
	page, err := os.ReadFile(filepath.Join(dir, "index.html"))
	require.NoError(t, err)
	require.NotContains(t, string(page), "<script>")
	require.Contains(t, string(page), `href="./refused/web%20%231.log"`)
	summary, err := os.ReadFile(filepath.Join(dir, "summary.json"))
	require.NoError(t, err)
	var saved result.Application
	require.NoError(t, json.Unmarshal(summary, &saved))
	require.Equal(t, []string{"refused/web #1.log", "refused/written/var/out.txt"}, saved.Faults[0].Logs)
}

func TestJUnitTextBeginsWithTheReason(t *testing.T) { // GitLab drops the attribute message
	body, err := junitOf(result.Application{Faults: []result.Fault{
		{Name: "paused", Verdict: verify.SkippedRun, Reason: "web has kill: no"}, {Name: "refused", Verdict: verify.Invalid, Reason: "no effect"},
	}})
	require.NoError(t, err)
	require.Contains(t, string(body), ">skipped: web has kill: no&#xA;")
	require.Contains(t, string(body), ">invalid: no effect&#xA;")
}

func TestMarksDoNotCoverEachOther(t *testing.T) {
	require.LessOrEqual(t, len(marks(fixture.RejectedMail(1, 500, 451).Moments)), 101)
}
