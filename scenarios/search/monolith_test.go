package search

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func TestEverySeedKillsAndStopsMonolithdAndBreaksItsServers(t *testing.T) {
	t.Parallel()
	chosen := map[string]bool{}
	for seed := range uint64(20) {
		var all []runner.Scheduled
		stopsASend := false
		for _, s := range monolithGroups(seed) {
			require.True(t, s.Monolith)
			all = append(all, s.Faults...)
			for _, f := range s.Faults {
				chosen[f.Name] = true
				if f.Name == "mail-service-stopped" && f.While == "reply-late" {
					stopsASend = true
					require.Empty(t, s.Reconcile, "it would prevent the duplicate of a send that was cut off")
				}
			}
		}
		require.True(t, stopsASend, "seed %d", seed)
		require.True(t, hasFault(runner.Schedule{Faults: all}, "killed-after-storing"), "seed %d", seed)
		for _, server := range []evidence.Server{evidence.MailServer, evidence.Postgres} {
			breaksIt := func(f runner.Scheduled) bool { return kind(f.Name).Breaks(server) }
			require.True(t, slices.ContainsFunc(all, breaksIt), "%s with seed %d", server, seed)
		}
	}
	for _, name := range []string{"rejected-451", "mail-server-down", "provider-fails", "postgres-stalled", "answer-lost-claim"} {
		require.True(t, chosen[name], "no seed has chosen %s", name)
	}
}

func TestMonolithdTakesNoFaultFromThePipelineAndTheReportNamesEachTarget(t *testing.T) {
	t.Parallel()
	s := &Search{Seed: 1, EveryGroup: true, AlsoMonolith: true}
	ran := searchWith(t, s, time.Minute, 0)
	require.True(t, mustRunAlone(ran[0]))
	report := s.Report()
	require.Empty(t, report.NotTried)
	require.Len(t, report.Runs, len(ran))
	for i, run := range report.Runs {
		require.Equal(t, ran[i].Monolith, run.Target == "monolithd")
	}
	require.Contains(t, reports.SearchLine(&report), "37 ran on the pipeline and 4 on monolithd")
}

func TestAFailureOnMonolithdIsShrunkAndSavedForMonolithd(t *testing.T) {
	t.Parallel()
	s := Search{Dir: t.TempDir(), Seed: 1, EveryGroup: true, AlsoMonolith: true, Coverage: Coverage{}}
	s.execute = func(_ context.Context, schedule runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		_, err := schedule.Scenario("schedule")
		if schedule.Monolith && hasFault(schedule, "killed-after-storing") {
			return found(verify.Fail, "nothing-lost"), err
		}
		return summary.Scenario{Verdict: verify.Pass}, err
	}
	first, err := s.Run(t.Context(), 0)
	require.NoError(t, err)
	last, err := s.Shrink(t.Context(), first, time.Hour, func(string) {})
	require.NoError(t, err)
	require.Len(t, last.Schedule.Faults, 1)
	story, err := last.Save(t.TempDir())
	require.NoError(t, err)
	require.Contains(t, story, "on monolithd")
}

func TestEverySeedDrawsAShopsEmailsOnMonolithdAndSomeWithTheLogReader(t *testing.T) {
	t.Parallel()
	withReader := 0
	for seed := range uint64(10) {
		shops := slices.DeleteFunc(monolithGroups(seed), func(s runner.Schedule) bool { return len(s.Notifications) == 0 })
		require.NotEmpty(t, shops, "seed %d", seed)
		for _, s := range shops {
			scenario, err := s.Scenario("shop")
			require.NoError(t, err)
			require.Contains(t, scenario.Sample().Checks, "transactions-are-kept")
			if s.Reconcile == runner.ByPostfixLog {
				withReader++
			}
		}
	}
	require.NotZero(t, withReader)
}
