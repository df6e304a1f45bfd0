package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStoriesAreChosenByName(t *testing.T) {
	t.Parallel()
	names := func(asked ...string) []string {
		chosen, err := Select(All(Draw{}), asked)
		require.NoError(t, err)
		require.Len(t, chosen, 1)
		require.Equal(t, experimentsName, chosen[0].Name)
		require.Equal(t, len(chosen[0].Sample().FaultNames), chosen[0].Sample().Minimums.Faults)
		require.Len(t, chosen[0].Proves, len(chosen[0].Sample().FaultNames))
		return chosen[0].Sample().FaultNames
	}
	require.Equal(t, []string{"lab-flag"}, names("lab-flag"))
	require.Equal(t, []string{"lab-lock", "lab-flag"}, names("lab-flag", "lab-lock"))
	require.Equal(t, experimentNames(), names("experiments"))
	require.Equal(t, experimentNames(), names("lab-flag", "experiments"))
	require.Equal(t, experimentNames(), names("experiments/at-least-once"))
}
