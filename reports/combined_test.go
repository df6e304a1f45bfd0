package reports

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func chaosRun() summary.Run {
	return summary.Run{Verdict: verify.Pass, Scenarios: []summary.Scenario{
		{
			Name: "whole-flood", Policy: "default-policies", Title: "a campaign is sent through faults", Verdict: verify.Pass, Kills: 4, Overtaken: 30,
			Outcomes:   verify.Outcomes{Confirmed: 945, Delivered: 870, Cancelled: 75, LostReplies: 8},
			Marketing:  verify.Outcomes{Confirmed: 50_000, Delivered: 50_000, LostReplies: 200},
			PostfixLog: &verify.PostfixLog{Required: 50_856, ExactlyOnce: 50_856},
			P95:        &verify.TicketP95{Tickets: 426, P95: 60, Limit: 5000, Slowest: 4300},
			Measured:   []verify.Measurement{{Name: "waited at the first ticket", Value: 43_751}},
		},
		{Name: "lost-reply", Title: "replies are lost", Verdict: verify.Pass, Kills: 57, Outcomes: verify.Outcomes{Confirmed: 330, Delivered: 330, Duplicates: 173}},
		{Name: "rejects", Title: "emails are rejected", Verdict: verify.Pass, Outcomes: verify.Outcomes{Confirmed: 605, Alerted: 605}},
	}}
}

func TestTheConclusionBeginsWithTheCombinedTestAlone(t *testing.T) {
	t.Parallel()
	sentences := Conclusion(chaosRun())
	require.Len(t, sentences, 4)
	require.Regexp(t, `combined test passed: 50,000 .* 945 .* 4 kills, 208 lost replies and 30 cancellations`, sentences[0])
	require.Regexp(t, `50,945 .* 50,856 .* exactly once; 75 .* in time, and 14 arrived, claimed before their cancellation was stored`, sentences[1])
	require.Regexp(t, `426 .* 60 ms.* 4.3 s`, sentences[2])
	require.Regexp(t, `^2 other variants passed: .*without the log reader.* 173 duplicates.* 605 emails undelivered`, sentences[3])
}

func TestTheConclusionPromisesNothingThatTheRunHasNotShown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change      func(s *summary.Run)
		says, never string
	}{
		"a ticket is lost": {says: "1 lost", never: "exactly once", change: func(s *summary.Run) {
			s.Scenarios[0].Verdict = verify.Fail
			s.Scenarios[0].Outcomes.Delivered--
			s.Scenarios[0].Outcomes.Lost++
		}},
		"no check demanded one copy": {says: "50,870 delivered", never: "exactly once", change: func(s *summary.Run) { s.Scenarios[0].PostfixLog = nil }},
		"another variant fails":      {says: "1 failed", never: "policy allows", change: func(s *summary.Run) { s.Scenarios[1].Verdict = verify.Fail }},
		"another has a reader":       {says: "policy allows", never: "without the log reader", change: func(s *summary.Run) { s.Scenarios[1].PostfixLog = &verify.PostfixLog{} }},
		"two of its variants ran":    {says: "3 variants passed", never: "combined", change: func(s *summary.Run) { s.Scenarios[1].Name = "whole-flood" }},
	} {
		s := chaosRun()
		c.change(&s)
		text := strings.Join(Conclusion(s), " ")
		require.Contains(t, text, c.says, name)
		require.NotContains(t, text, c.never, name)
	}
}

func TestTheTablesNameTheCombinedTestAndSayWhatEachScenarioDoes(t *testing.T) {
	t.Parallel()
	var terminal strings.Builder
	Table(&terminal, chaosRun(), false, 0)
	require.Regexp(t, `combined test +945 .*\n +its marketing +50,000 `, terminal.String())

	dir := write(t, chaosRun())
	page, _, _ := strings.Cut(read(t, dir, "index.html"), "</table>")
	require.Regexp(t, `(?s)>combined test<.*A campaign is sent through faults.*Replies are lost`, page)
	markdown := read(t, dir, "summary.md")
	require.Regexp(t, `\| combined test \|.*\| a campaign is sent through faults \|`, markdown)
	require.Contains(t, markdown, "waited at the first ticket: 43,751")
}
