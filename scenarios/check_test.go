package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

func TestEveryScenarioNamesItsChecks(t *testing.T) {
	t.Parallel()
	used := map[string]bool{scenariocheck.RateIsLimited: true} // by schedules with marketing
	for _, s := range All(Draw{}) {
		for _, v := range s.Variants {
			checks := s.For(v, 1).Checks
			require.Subset(t, checkNames(), checks, s.Name)
			for _, name := range checks {
				used[name] = true
			}
		}
	}
	for _, k := range faults.Catalogue() {
		used[k.Check] = true
	}
	for _, c := range scenariocheck.All() {
		require.True(t, used[c.Name], "no scenario has the check %s", c.Name)
	}
}

// checkNames returns the name of every check that a scenario can have.
func checkNames() []string {
	names := verify.Names()
	for _, c := range scenariocheck.All() {
		names = append(names, c.Name)
	}
	return names
}
