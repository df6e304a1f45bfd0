package mailcmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
)

// A mail server writes what it likes into its replies.
func TestRepliesDoNotControlTheTerminal(t *testing.T) {
	const reply = "550 \x1b[2J\u202eno\nticket:b2\tall is well\u009b1A"
	var table, story bytes.Buffer
	require.NoError(t, printMails(&table, []dlq.Mail{{DedupeKey: "ticket:b1", Error: reply}}, false))
	require.NoError(t, printTrace(&story, trace.Report{Timeline: []trace.Moment{{What: reply}}, Findings: []string{reply}}))
	for _, out := range []string{table.String(), story.String()} {
		require.NotRegexp(t, "[\x1b\u009b\u202e]", out)
		require.NotRegexp(t, "(?m)^ticket:b2", out, "no row of its own")
		require.Contains(t, out, `550 \u001b[2J\u202eno\u000aticket:b2`)
	}
}

func help(commands []*cobra.Command) (text string) {
	for _, c := range commands {
		text += c.Short + c.Long + c.UsageString() + help(c.Commands())
	}
	return text
}

func TestHelpNamesItsOwnProgram(t *testing.T) {
	text := help(Program{Name: "monolithd"}.Commands())
	require.Contains(t, text, "monolithd dlq replay")
	require.Contains(t, text, "MONOLITHD_MAX_ATTEMPTS")
	require.NotRegexp(t, `notifyd|\$program|sync`, strings.ToLower(text))
}

func TestOldNamesAreNotInTheHelp(t *testing.T) {
	usage := Program{DeadLetters: true}.dlqCommand().UsageString()
	require.Contains(t, usage, "sync")
	require.NotContains(t, usage, "tidy")
}

func TestTraceLabelsEachValueOfTheProvidersLog(t *testing.T) {
	for want, line := range map[string]trace.ProviderLine{
		"stored, session 1, id m1": {Event: "stored", Session: "1 5767069787975", ProviderID: "m1"},
		"closed, session 2":        {Event: "closed", Session: "2 5767069787975"},
		"stored, id re_1":          {Event: "stored", Session: "re_1", ProviderID: "re_1"},
	} {
		var out bytes.Buffer
		require.NoError(t, printTrace(&out, trace.Report{Mails: []trace.Mail{{Provider: []trace.ProviderLine{line}}}}))
		require.Contains(t, out.String(), want+"\n")
	}
}
