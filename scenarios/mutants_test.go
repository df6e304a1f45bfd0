package scenarios

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
)

// A defect whose scenario or invariant has been renamed would be an error of the
// harness after a minute, or survive for ever.
func TestEveryMutantNamesAVariantAndAnInvariant(t *testing.T) {
	t.Parallel()
	all, err := mutants.All()
	require.NoError(t, err)
	checks, err := os.ReadFile("../docs/reference/checks.md") // generated from the checks
	require.NoError(t, err)
	for _, m := range all {
		chosen, err := Select(All(Draw{}), []string{m.Scenario})
		require.NoError(t, err, m.Name)
		require.Len(t, chosen, 1, m.Name)
		require.Len(t, chosen[0].Variants, 1, "%s names a variant and not only a scenario", m.Name)
		require.True(t, strings.Contains(string(checks), "`"+m.Invariant+"`"), "%s: no invariant is called %s", m.Name, m.Invariant)
		if m.Criterion != "" {
			criteria, err := ChooseCriteria(Criteria(), []string{m.Criterion})
			require.NoError(t, err, m.Name)
			require.Equal(t, chosen[0].Name, criteria[0].Scenario, "%s: %s is not decided by its scenario", m.Name, m.Criterion)
		}
	}
}
