package scenarios

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
)

func TestScenariosTakeTheirFaultsFromTheCatalogue(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, s := range All(Draw{}) {
		for _, name := range s.FaultNames {
			used[name] = true
			if _, ok := faults.Find(faults.BuiltIn, name); !ok {
				// Crash points and experiments are lists of their own, and state their harm themselves.
				require.True(t, strings.HasPrefix(name, crashPrefix) || s.Name == experimentsName, "%s of %s is not in the catalogue", name, s.Name)
			}
		}
	}
	for _, k := range faults.Kinds(faults.InScenarios) {
		require.True(t, used[k.Name], "no scenario has %s", k.Name)
	}
}
