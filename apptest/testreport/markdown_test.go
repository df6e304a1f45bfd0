package testreport

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// saying is a result in which the application has chosen each text that it can.
func saying(text string, findings int) result.Application {
	m := fixture.RejectedMail(1, 2, 451)
	m.Name, m.Recipient, m.Detail, m.Moments[0].Text = text, text, text, text
	f := result.Fault{Name: "refused", Verdict: verify.Fail, Reason: text, Advice: []string{text}, Command: text, Emails: []result.Mail{m}}
	a := result.Application{Verdict: verify.Fail, File: text, Command: text, Notes: []string{text}, NotTested: []string{text}}
	for i := range findings {
		f.Findings = append(f.Findings, fmt.Sprint(i, text))
		a.Steps = append(a.Steps, result.CrashRow{Process: "web", Name: text, Cells: []result.Case{{Result: result.CaseMissing, Why: text}}})
	}
	a.Faults = []result.Fault{f}
	return a
}

func TestTheApplicationsTextIsCodeInMarkdown(t *testing.T) {
	page, err := markdownOf(saying("`APP` | APP \\| <b>APP</b>\r# APP\n\n[APP](https://example.com) @APP", 1))
	require.NoError(t, err)
	require.NotContains(t, string(page), "\r")
	code, before := regexp.MustCompile("`` .*? ``"), ""
	for line := range strings.SplitSeq(string(page), "\n") {
		if strings.HasPrefix(line, "    ") {
			require.True(t, before == "" || strings.HasPrefix(before, "    "), "a block of code cannot interrupt a paragraph: %s", line)
		} else {
			require.NotContains(t, code.ReplaceAllString(line, ""), "APP")
		}
		if strings.Contains(line, "web: ") {
			require.Equal(t, 3, strings.Count(line, "|"), "the row has two cells")
		}
		before = line
	}
	require.Contains(t, string(page), "    [APP](https://example.com) @APP\n")
}

func TestTheMarkdownFitsTheSummaryOfAJob(t *testing.T) {
	page, err := markdownOf(saying(strings.Repeat("😀`", 5000), 500))
	require.NoError(t, err)
	require.Less(t, len(page), 1<<20)
	require.Contains(t, string(page), "475 more findings")
}

func TestTheMarkdownNamesTheVersionAndEachGapOnALine(t *testing.T) {
	page, err := markdownOf(result.Application{Version: "mailproof v7", NotTested: []string{"a (b; c)", "d (e)"}})
	require.NoError(t, err)
	require.Contains(t, string(page), "    mailproof v7\n    Not tested: a (b; c)\n    Not tested: d (e)\n")
}
