package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/harness/runner"
)

func TestKillsCoverEveryStageAtLeastTwentyTimes(t *testing.T) {
	t.Parallel()
	kills := drawKills(runner.NewRand(1, "kill-mid-send", "kills"))
	require.GreaterOrEqual(t, len(kills), 20)
	stages := map[script.Stage]int{}
	for _, s := range kills {
		stages[s]++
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
