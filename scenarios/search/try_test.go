package search

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/scenarios"
)

func TestALikelyScheduleIsOneOfTheSearchAndHasFaultsOfTheScenariosKind(t *testing.T) {
	t.Parallel()
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), []string{"kill-mid-send/at-least-once"})
	require.NoError(t, err)
	first := Likely(7, chosen[0])[0]
	require.True(t, slices.ContainsFunc(first.Faults, func(f runner.Scheduled) bool { return kind(f.Name).Effect == evidence.Killed }), first)
	plan := Plan{Seed: 7, Planned: Coverage{}}
	for range first.Number - 1 {
		plan.Next()
	}
	require.Equal(t, plan.Next(), first.Schedule)
}
