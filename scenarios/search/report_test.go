package search

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func TestTheReportHasTheOutcomesTheDurationAndEveryFaultOfEachSchedule(t *testing.T) {
	t.Parallel()
	s := Search{Coverage: Coverage{}}
	schedule := runner.Schedule{Faults: []runner.Scheduled{{Name: "reply-lost"}, {Name: "reply-late"}, {Name: "reply-lost"}}}
	s.noteRun("0001", schedule, summary.Scenario{
		Verdict: verify.Invalid, Seconds: 21.5,
		Faults:    []summary.FaultResult{{Name: "reply-lost", Witness: "seen"}, {Name: "reply-late"}},
		Outcomes:  verify.Outcomes{Confirmed: 3, Delivered: 2, Alerted: 1},
		Marketing: verify.Outcomes{Confirmed: 2, Cancelled: 2},
	})
	r := s.Report()
	require.Equal(t, []summary.SearchRun{{
		Schedule: "0001", Target: summary.OnPipeline, Verdict: verify.Invalid, Seconds: 21.5,
		Faults: []string{"reply-lost", "reply-late", "reply-lost"}, NoEffect: []string{"reply-late"},
		Outcomes: verify.Outcomes{Confirmed: 5, Delivered: 2, Cancelled: 2, Alerted: 1},
	}}, r.Runs)
	require.NotEmpty(t, r.FaultTexts["reply-lost"])
}

func TestTheResultSaysHowManySchedulesHadTheLightServers(t *testing.T) {
	t.Parallel()
	s := Search{Coverage: Coverage{}, hasLightServers: true, progress: Progress{Schedules: 2}}
	for _, fault := range []string{"reply-lost", "kafka-killed"} {
		s.noteRun(fault, runner.Schedule{Faults: []runner.Scheduled{{Name: fault}}}, summary.Scenario{Verdict: verify.Pass})
	}
	require.Contains(t, reports.SearchLine(new(s.Report())), "1 had light servers")
}
