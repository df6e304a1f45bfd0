package scenarios

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

func TestEachSeedDrawsKillsLostRepliesAndOvertaking(t *testing.T) {
	t.Parallel()
	require.Nil(t, marketingFlood().For(runner.AtLeastOnce(), 1).Schedule)
	for _, v := range floodFaultVariants() {
		for seed := range uint64(50) {
			s := marketingFlood().For(v, seed<<26+seed)
			require.Equal(t, v.Name(), s.Schedule.Variant)
			require.Subset(t, s.FaultNames, []string{faults.FloodName, "mail-service-killed", "reply-lost"})
			require.Subset(t, s.Checks, []string{scenariocheck.FaultsMeetFlood, scenariocheck.UntouchedStayFast, scenariocheck.TicketsGoFirst, "backlog-present", "duplicates-explained", "nothing-lost"})
			require.True(t, slices.ContainsFunc(s.Schedule.Customers, func(b runner.Booking) bool { return b.Overtaken }))
		}
		dir, s := t.TempDir(), marketingFlood().For(v, 7)
		require.NoError(t, s.SaveSchedule(dir))
		saved, err := runner.LoadSchedule(filepath.Join(dir, runner.ScheduleFile))
		require.NoError(t, err)
		require.Equal(t, drawFloodSchedule(v, 7), saved, "the seed and the file give the same run")
		again, err := saved.Scenario("schedule")
		require.NoError(t, err)
		require.Equal(t, s.Checks, again.Sample().Checks)
	}
}

// The changes of rows, which When waits for, can arrive seconds late behind those of the campaign.
func TestTheFirstKillOfTheFloodComesWhileRepliesAreLate(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		s := drawFloodSchedule(runner.IdempotentHTTP(), seed)
		kill := s.Faults[slices.IndexFunc(s.Faults, func(f runner.Scheduled) bool { return f.Name == "mail-service-killed" })]
		require.Empty(t, kill.When)
		require.Equal(t, "reply-late", kill.While)
		_, err := s.Scenario("schedule")
		require.NoError(t, err)
	}
}

func TestWhoRunsWhichVariantOfTheFlood(t *testing.T) {
	t.Parallel()
	flood := func(chosen []runner.Scenario) []string {
		return policies(chosen[slices.IndexFunc(chosen, func(s runner.Scenario) bool { return s.Name == floodName })])
	}
	selected := func(names ...string) []runner.Scenario {
		chosen, err := Select(All(Draw{}), names)
		require.NoError(t, err)
		return chosen
	}
	for seed := range uint64(2) {
		short := selected(ShortOf(seed)...)
		require.NotContains(t, list(short), floodName)
		require.Equal(t, wholeFloodName, short[0].Name)
		require.Equal(t, []string{"default-policies"}, policies(short[0]))
		require.True(t, short[0].RunsFirst)
	}
	require.Equal(t, []string{"at-least-once"}, flood(GateScenarios(All(Draw{}), Criteria())))
	require.Equal(t, []string{wholeFloodName}, list(selected("combined")))
	require.Equal(t, []string{"at-most-once", "idempotent-http"}, policies(selected("combined")[0]))
	require.Equal(t, []string{"at-least-once"}, flood(selected("ac6")))
	require.Len(t, flood(selected()), 3)
	require.Equal(t, []string{"smtp-rejects-all", refusedName}, list(selected("ac8")))
}
