package scenarios

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

func TestFaultsAreDrawnFromTheSeed(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		who := recipients(mustPlan(t, seed, "lost-reply", runner.Load{Bookings: 100, PerSecond: 100}).DuringFaults)
		losses := faults.DrawLosses(runner.NewRand(seed, "lost-reply", "lose-250"), who, 0.2, faults.OverSMTP())
		require.Equal(t, losses, faults.DrawLosses(runner.NewRand(seed, "lost-reply", "lose-250"), who, 0.2, faults.OverSMTP()))
		require.Len(t, losses, 20)
		require.Equal(t, drawKills(runner.NewRand(seed, "kill-mid-send", "kills")), drawKills(runner.NewRand(seed, "kill-mid-send", "kills")))
		require.Equal(t,
			drawGaps(runner.NewRand(seed, "kill-mid-send", "g"), 5, time.Second, 2*time.Second),
			drawGaps(runner.NewRand(seed, "kill-mid-send", "g"), 5, time.Second, 2*time.Second))
	})
}

func TestKillsCoverEveryStageAtLeastTwentyTimes(t *testing.T) {
	t.Parallel()
	kills := drawKills(runner.NewRand(1, "kill-mid-send", "kills"))
	require.GreaterOrEqual(t, len(kills), 20)
	stages := map[string]int{}
	for _, s := range kills {
		stages[s.String()]++
	}
	require.Len(t, stages, 10)
	for stage, n := range stages {
		require.GreaterOrEqual(t, n, 2, stage)
	}
}

func mustPlan(t require.TestingT, seed uint64, scenario string, l runner.Load) runner.Plan {
	plan, err := runner.DrawPlan(seed, scenario, l)
	require.NoError(t, err)
	return plan
}
