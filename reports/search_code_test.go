package reports

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
)

func TestTheShareCountsAnEmailsPathAndTheReportListsTheBranches(t *testing.T) {
	t.Parallel()
	code := &summary.Code{Packages: []summary.CodePackage{
		{Name: "system/cmd/notifyd", Statements: 7000},
		{Name: "system/mail", OnPath: true, Statements: 3000, Ran: 2999, NotRun: []summary.Branch{{File: "system/mail/a.go", Line: 9, Func: "send", Text: "if a <b {", Statements: 1}}},
	}}
	require.Equal(t, "99.9 % of the statements on an email's path ran (2999 of 3000), and 29.9 % of all", CodeLine(code))
	require.Equal(t, "1 in mail", LargestCodeGaps(code))
	dir := t.TempDir()
	require.NoError(t, Write(dir, summary.Run{Search: &summary.Search{Code: code}}))
	page, err := os.ReadFile(filepath.Join(dir, "index.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "system/mail/a.go:9  send: if a &lt;b {")
}
