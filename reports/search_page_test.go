package reports

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestTheSearchPageGivesTheOutcomesInAllAndOfEachScheduleTheWorstFirst(t *testing.T) {
	t.Parallel()
	first := verify.Outcomes{Confirmed: 30, Delivered: 20, Cancelled: 7, Alerted: 3}
	second := verify.Outcomes{Confirmed: 40, Delivered: 40, Duplicates: 2}
	page, err := searchPage(summary.Run{Search: &summary.Search{
		Verdict: verify.Pass, Schedules: 3, Faults: 5, Outcomes: first.Plus(second),
		FaultTexts: map[string]string{"kill": "a process dies", "drop": "a reply is lost"},
		Runs: []summary.SearchRun{
			{Schedule: "0002", Target: summary.OnMonolith, Variant: "idempotent", Verdict: verify.Pass, Seconds: 61, Outcomes: second, Faults: []string{"drop"}},
			{
				Schedule: "0001", Target: summary.OnPipeline, Variant: "at-most-once", LogReader: true, Verdict: verify.Pass,
				Seconds: 20, Outcomes: first, Faults: []string{"kill", "drop", "kill"},
			},
			{Schedule: "0003", Verdict: verify.Invalid, Faults: []string{"drop"}, NoEffect: []string{"drop"}},
		},
	}})
	require.NoError(t, err)
	text := textOf(string(page))
	require.Contains(t, text, "70 confirmed 60 delivered 7 cancelled 3 alerted 0 lost 2 allowed duplicates")
	require.Regexp(t, "0003 .* drop took no effect .* 0001 .* 0002", text)
	require.Contains(t, text, "0001 at-most-once on the pipeline, with the log reader pass 30 20 7 3 0 0 20s 3 faults drop a reply is lost kill × 2 a process dies")
	require.Contains(t, text, "0002 idempotent on monolithd pass 40 40 0 0 0 2 allowed 1m1s 1 fault")
	require.Contains(t, string(page), `data-heading="alerted">3<`, "a narrow screen names each figure")
}

func TestTheSearchPageInventsNoFiguresForASavedSearchThatLacksThem(t *testing.T) {
	t.Parallel()
	page, err := searchPage(summary.Run{Search: &summary.Search{Schedules: 1, Faults: 3, Runs: []summary.SearchRun{
		{Schedule: "0001", Target: summary.OnPipeline, Variant: "at-most-once", Verdict: verify.Pass, Faults: []string{"kill", "drop"}},
	}}})
	require.NoError(t, err)
	require.Contains(t, textOf(string(page)), "0001 at-most-once on the pipeline pass 2 kinds of fault")
}
