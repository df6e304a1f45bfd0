package scenarios

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// runChecks returns what the named checks find in a history.
func runChecks(h *evidence.History, runner *runnerFindings, names ...string) (found []verify.Finding) {
	if runner == nil {
		runner = &runnerFindings{}
	}
	e := verify.NewEvidence(h, verify.DefaultColumns())
	for _, c := range Checks(runner) {
		if slices.Contains(names, c.Name()) {
			found = append(found, c.Check(e).Findings...)
		}
	}
	return found
}

func TestEveryScenarioNamesItsChecks(t *testing.T) {
	t.Parallel()
	used := map[string]bool{rateIsLimited: true} // by schedules with marketing
	for _, s := range All(Draw{}) {
		for _, v := range s.Variants {
			checks := s.of(v, 1).Checks
			require.Subset(t, checkNames(), checks, s.Name)
			for _, name := range checks {
				used[name] = true
			}
		}
	}
	for _, k := range faults.Catalogue() {
		used[k.Check] = true
	}
	for _, c := range scenarioChecks() {
		require.True(t, used[c.name], "no scenario has the check %s", c.name)
	}
}

// checkNames returns the name of every check that a scenario can have.
func checkNames() []string {
	names := verify.Names()
	for _, c := range scenarioChecks() {
		names = append(names, c.name)
	}
	return names
}
