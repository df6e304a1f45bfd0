package reports

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func pageText(t *testing.T, s summary.Run) string {
	t.Helper()
	return textOf(read(t, write(t, s), "index.html"))
}

func textOf(page string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " ")), " ")
}

func TestACardAccountsForAllItsEmails(t *testing.T) {
	t.Parallel()
	s := chaosRun()
	s.Scenarios = s.Scenarios[:1]
	sc := &s.Scenarios[0]
	sc.Marketing = verify.Outcomes{Confirmed: 2000, Delivered: 220, Cancelled: 1780}
	sc.PostfixLog.SentAgain = 99
	sc.Faults = []summary.FaultResult{{Name: "kill", Count: 1}}
	_, card, found := strings.Cut(pageText(t, s), "combined test, whole-flood")
	require.True(t, found, "the card has the name that the table has")
	require.Contains(t, card, "945 confirmed 870 delivered 75 cancelled 0 alerted 0 lost")
	require.Contains(t, card, "2,000 confirmed 220 delivered 1,780 cancelled 0 alerted 0 lost")
	require.Contains(t, card, "had 99 emails sent again")
	require.Contains(t, card, "took effect 1 time ")
}

func TestAPassingReportDefinesEachCheckOnce(t *testing.T) {
	t.Parallel()
	s := chaosRun()
	for i, statement := range []string{"The exact wording.", "The exact wording.", "Only the recipient."} {
		s.Scenarios[i].Invariants = []verify.Checked{{Name: "content", Statement: statement}}
	}
	page := read(t, write(t, s), "index.html")
	require.Equal(t, 1, strings.Count(page, "The exact wording."))
	require.Regexp(t, `(?s)href="#check-0".*href="#check-0".*href="#check-1".*id="check-1".*Only the recipient`, page)
}

func TestTheSearchGivesItsOutcomesAndItsMatrixHasItsOwnPage(t *testing.T) {
	t.Parallel()
	s := chaosRun()
	s.Search = &summary.Search{
		Verdict: verify.Pass, Schedules: 2, Emails: 100, Dir: "../search/7", Coverage: "kill <matrix>",
		Outcomes: verify.Outcomes{Confirmed: 100, Delivered: 90, Cancelled: 7, Alerted: 3, SMS: 5, Duplicates: 4},
	}
	dir := write(t, s)
	page := read(t, dir, "index.html")
	for _, output := range []string{page, read(t, dir, "summary.md"), strings.Join(Conclusion(s), " ")} {
		require.Regexp(t, "100 emails and SMS .* ended as 90 delivered, 7 cancelled, 3 alerted, 0 lost; duplicates: 4 allowed", output)
		require.NotContains(t, output, "matrix")
	}
	require.Contains(t, page, `href="search.html"`)
	require.NotContains(t, page, "../search/7", "a search that passed keeps no evidence there")
	require.Contains(t, read(t, dir, "search.html"), "kill &lt;matrix&gt;")

	s.Search.Outcomes.Lost = 2
	require.Equal(t, Assertion{"lost: missing without an alert", "2", "0", false}, Assertions(s)[1])
}

func TestACountThatIncludesSMSSaysSo(t *testing.T) {
	t.Parallel()
	s := chaosRun()
	s.Scenarios[2].Outcomes.SMS = 5
	require.Contains(t, pageText(t, s), "605 emails and SMS undelivered")
}

func TestTheSearchSaysHowManySchedulesItsOutcomesCover(t *testing.T) {
	t.Parallel()
	s := chaosRun()
	s.Search = &summary.Search{
		Verdict: verify.Pass, Schedules: 7, Idle: 2, Undecided: 1, Emails: 140,
		Outcomes: verify.Outcomes{Confirmed: 80, Delivered: 80},
	}
	conclusion := strings.Join(Conclusion(s), " ")
	require.Contains(t, conclusion, "7 schedules with 140 emails")
	require.Contains(t, conclusion, "The 80 emails of its 4 decided schedules ended as 80 delivered")
}

func TestACardSaysThatTheMachineWasLateAndWhichRepliesAKillHasLost(t *testing.T) {
	t.Parallel()
	h := sample()
	h.Attempts[0].Fault = "stored:drop"
	h.Attempts[1].ReplyWritten = true
	h.Attempts[2].ReplyWritten = true
	h.Attempts[2].PeerGone = true
	h.Attempts[2].Fault = "stored:hold"
	s := summary.Run{Scenarios: []summary.Scenario{{Machine: "the machine was late", Outcomes: verify.Outcomes{Confirmed: 4, LostReplies: 2}}}}
	fromHistory(h, &s.Scenarios[0])
	dir := write(t, s)
	for _, name := range []string{"index.html", "summary.md"} {
		require.Contains(t, read(t, dir, name), "the machine was late")
		require.Contains(t, read(t, dir, name), "1 of the 2 lost replies")
	}
}

func TestThePageLinksTheLogsOfTheServers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "nodes"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", "postgres.log"), []byte("ready\n"), 0o644))
	require.NoError(t, Write(dir, red()))
	require.Contains(t, read(t, dir, "index.html"), `href="nodes/postgres.log"`)
}

func TestTheCommandThatChecksARunNamesTheProgramAsTheRunDid(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"bin/mailproof chaos --seed 7":     "bin/mailproof check run",
		`'/ann'\''s files/mailproof' gate`: `'/ann'\''s files/mailproof' check run`,
		"":                                 "mailproof check run",
	} {
		require.Equal(t, want, checkCommand("run", summary.Run{Command: command}))
	}
}

func TestTheChartDoesNotPassALatencyBelowItsAxisForTheLowestValue(t *testing.T) {
	t.Parallel()
	early := summary.Mail{Intended: 2e9, Stored: 1e9, Copies: 1}
	usual := summary.Mail{Intended: 1e9, Stored: 1e9 + 5e6, Copies: 1}
	line := &summary.Timeline{To: 3e9, Mails: []summary.Mail{usual}, Phases: []evidence.Phase{{}}}
	require.Equal(t, "1 ms", drawChart(line).Y[0].Label)
	line.Mails = append(line.Mails, early)
	require.Equal(t, "≤1 ms", drawChart(line).Y[0].Label)
}
