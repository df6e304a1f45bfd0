package scenarios

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

func TestEachSeedOfTheWholeFloodAimsEachFaultAtATicket(t *testing.T) {
	t.Parallel()
	for _, v := range wholeFlood().Variants {
		for seed := range uint64(50) {
			s := wholeFlood().For(v, seed<<26+seed)
			aimed := map[string]int{}
			for _, f := range s.Schedule.Faults {
				require.Zero(t, f.After, "the clock places no fault")
				if f.AtTicket && f.Progress > 0 && f.OfBacklog {
					aimed[f.Name]++
				}
			}
			for _, name := range faults.TicketFaults() {
				require.Positive(t, aimed[name], name)
			}
			require.GreaterOrEqual(t, aimed[faults.KilledAfterStoringName]+aimed[faults.KilledBeforeStoringName], 3)
			require.Subset(t, s.Checks, Criteria()[8].By)
			require.Equal(t, slices.Concat(runner.EveryEmail(), wholeFloodChecks(v), []string{scenariocheck.FloodIsWhole, scenariocheck.FaultsHitTickets}), s.Checks)
			require.Equal(t, 50_000, s.Schedule.Marketing)
			require.Nil(t, s.Undelivered)
			require.Equal(t, 2, s.System.MailServices)
			require.Empty(t, s.Schedule.Warnings())
		}
	}
}

func TestTheWholeFloodIsAScheduleThatAUserCanWrite(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	drawn := wholeFlood().For(runner.AtMostOnce(), 7)
	require.NoError(t, drawn.SaveSchedule(dir))
	saved, err := runner.LoadSchedule(filepath.Join(dir, runner.ScheduleFile))
	require.NoError(t, err)
	require.Equal(t, *drawn.Schedule, saved)

	example, err := runner.LoadSchedule("../examples/schedules/whole-flood.jsonc")
	require.NoError(t, err)
	require.Empty(t, example.Warnings())
	scenario, err := example.Scenario("example")
	require.NoError(t, err)
	require.Equal(t, append(runner.EveryEmail(), wholeFloodChecks(runner.AtMostOnce())...), scenario.Sample().Checks, "a user's flood may be smaller, and have other faults")
	require.Equal(t, drawn.System, scenario.Sample().System)
}

func TestAGateSavedWithTheFormerCombinedTestIsJudgedByIt(t *testing.T) {
	t.Parallel()
	sum := passedGate(t)
	for i := range sum.Scenarios {
		if s := &sum.Scenarios[i]; s.Name == wholeFloodName {
			s.Name = floodName
			s.Invariants = nil
			for _, name := range formerCombined().By {
				s.Invariants = append(s.Invariants, verify.Checked{Name: name, Looked: 1})
			}
		}
	}
	require.Equal(t, verify.Invalid, DecideGate(sum, Criteria(), again).Verdict, "a new gate needs the whole flood")

	saved := DecideGate(sum, append(slices.Clone(Criteria()[:8]), formerCombined()), again)
	require.Equal(t, verify.Pass, saved.Verdict)
	sum.Gate = &saved
	second, err := decideGateAgain(sum)
	require.NoError(t, err)
	require.Equal(t, saved, *second)
}
