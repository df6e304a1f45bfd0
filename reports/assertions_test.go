package reports

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestAssertionsCountMarketingAndHideNoMissedLimit(t *testing.T) {
	t.Parallel()
	s := summary.Run{Scenarios: []summary.Scenario{
		{Name: "untouched", Outcomes: verify.Outcomes{Confirmed: 9, Duplicates: 7}, P95: &verify.TicketP95{Tickets: 9, Only: "that no fault touched", P95: 4000, Limit: 5000}},
		{Name: "whole", Marketing: verify.Outcomes{Confirmed: 9, Duplicates: 1, Forbidden: 1, CancelledButSent: 3}, P95: &verify.TicketP95{Tickets: 1200, P95: 700, Limit: 5000}},
	}}
	require.Equal(t, []Assertion{
		{"duplicates where none is allowed", "1", "0", false},
		{"lost: missing without an alert", "0", "0", true},
		{"claimed and sent after the cancellation was stored", "3", "0", false},
		{"p95 of 1,200 timed tickets of whole", "700 ms", "below 5 s", true},
	}, Assertions(s))

	s.Scenarios[0].P95.P95 = -1
	require.Equal(t, Assertion{"p95 of the 9 tickets that no fault touched", "∞", "below 5 s", false}, Assertions(s)[3])
	require.Empty(t, Assertions(summary.Run{Scenarios: []summary.Scenario{{}}}), "a run without emails has shown nothing")
}

func TestReportsBeginWithTheAssertionsAndListTheSettings(t *testing.T) {
	t.Parallel()
	h := sample()
	h.Final = &evidence.Final{Settings: []evidence.Setting{{Name: "NOTIFYD_MAX_ATTEMPTS", Value: "27", Default: "4"}}}
	h.Ops = append(h.Ops, evidence.Op{Name: "campaign", Campaign: &evidence.Campaign{Keys: []string{"campaign:a", "campaign:b"}, Recipients: []string{"a", "b"}}})
	h.Attempts = append(h.Attempts, evidence.Attempt{Key: "campaign:a", Stored: true, DotAt: h.End})
	s := summary.Run{Verdict: verify.Pass, Scenarios: []summary.Scenario{
		{Name: "kills", Verdict: verify.Pass, Outcomes: verify.Outcomes{Confirmed: 300, Delivered: 300, Duplicates: 201}},
		{Name: "whole", Verdict: verify.Pass, Marketing: verify.Outcomes{Confirmed: 58_536, Delivered: 2986, Cancelled: 55_550}, P95: &verify.TicketP95{Tickets: 4, P95: 700, Limit: 5000}},
	}}
	fromHistory(sample(), &s.Scenarios[0])
	fromHistory(h, &s.Scenarios[1])
	require.NotContains(t, strings.Join(Conclusion(s), " "), "58,536", "cancelled emails met no fault")

	dir := write(t, s)
	for _, file := range []string{"summary.md", "index.html"} {
		require.Regexp(t, `(?s)none is allowed.*claimed and sent after the cancellation was stored.*below 5 s.*201 duplicates arrived under at-least-once.*NOTIFYD_MAX_ATTEMPTS\D+27\D+4`, read(t, dir, file))
	}
	firstChart, _, _ := strings.Cut(read(t, dir, "index.html"), "</figure>")
	for _, part := range []string{`class="campaign"`, `class="kill"`, "limit of the p95: 5 s", "latency of each ticket", "marketing delivered: 1 of 2"} {
		require.Contains(t, firstChart, part)
	}
	require.Regexp(t, `class="campaign" d="M[\d.]+ 318.0L[\d.]+ 296.0"`, firstChart, "half of the campaign is half of its own panel")
}

func TestTheAssertionsShowTheSlowestP95(t *testing.T) {
	t.Parallel()
	var s summary.Run
	for _, p95 := range []float64{700, 900, 800} {
		s.Scenarios = append(s.Scenarios, summary.Scenario{Outcomes: verify.Outcomes{Confirmed: 9}, P95: &verify.TicketP95{Tickets: 9, P95: p95, Limit: 5000}})
	}
	require.Equal(t, "900 ms", Assertions(s)[3].Value)
}

func TestTheSlowestTimedTicketIsAFigureAndNoAssertion(t *testing.T) {
	for slowest, want := range map[float64]string{61_000: "took " + milliseconds(61_000), -1: "never arrived"} {
		s := summary.Run{Scenarios: []summary.Scenario{
			{Outcomes: verify.Outcomes{Confirmed: 9}, P95: &verify.TicketP95{Tickets: 9, P95: 700, Limit: 5000, Slowest: slowest}},
			{Outcomes: verify.Outcomes{Confirmed: 9}, P95: &verify.TicketP95{Tickets: 9, P95: 900, Limit: 5000, Slowest: 4000}},
		}}
		require.Contains(t, Conclusion(s), "The slowest timed ticket "+want+".")
		for _, a := range Assertions(s) {
			require.True(t, a.Met, a.Name)
		}
	}
	require.Empty(t, slowestTicket(summary.Run{Scenarios: []summary.Scenario{{P95: &verify.TicketP95{Tickets: 9, P95: 700, Limit: 5000}}}}), "a summary of an earlier release")
}
