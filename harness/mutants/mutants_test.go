package mutants_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
	"mailproof/scenarios"
)

// A patch that applies no more tests nothing; a header that is wrong tests
// something else.
func TestEveryMutantApplies(t *testing.T) {
	t.Parallel()
	all, err := mutants.All()
	require.NoError(t, err)
	require.NotEmpty(t, all)
	require.NoError(t, mutants.Check("../.."))
}

// A defect whose scenario or invariant has been renamed would be an error of the
// harness after a minute, or survive for ever.
func TestEveryMutantNamesAVariantAndAnInvariant(t *testing.T) {
	t.Parallel()
	all, err := mutants.All()
	require.NoError(t, err)
	known := scenarios.CheckNames()
	for _, m := range all {
		chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), []string{m.Scenario})
		require.NoError(t, err, m.Name)
		require.Len(t, chosen, 1, m.Name)
		require.Len(t, chosen[0].Variants, 1, "%s names a variant and not only a scenario", m.Name)
		require.True(t, slices.Contains(known, m.Invariant), "%s: no invariant is called %s", m.Name, m.Invariant)
		if m.Criterion != "" {
			decide, ok := scenarios.Alias(m.Criterion)
			require.True(t, ok, "%s: no criterion is called %s", m.Name, m.Criterion)
			require.Equal(t, chosen[0].Name, decide, "%s: %s is not decided by its scenario", m.Name, m.Criterion)
		}
	}
}
