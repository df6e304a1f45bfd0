package scenarios

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
	"mailproof/harness/verify"
)

// The table of mistakes in gate.md has the columns: mistake, ids, line, and mutants or other cover.
func TestDocsNameTheLineThatEachMistakeTurnsRed(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/harness/gate.md")
	require.NoError(t, err)
	requirements, err := os.ReadFile("../docs/contributing/requirements.md")
	require.NoError(t, err)
	all, err := mutants.All()
	require.NoError(t, err)
	mutant := func(name string) mutants.Mutant {
		i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == name })
		require.NotEqual(t, -1, i, "no mutant is called %s", name)
		return all[i]
	}
	traps := regexp.MustCompile(`TRAP-\w+-\d+`)
	names := regexp.MustCompile("`([a-z0-9-]+)`")
	goTests := regexp.MustCompile(`[a-z/]+\.Test\w+`)
	_, table, _ := strings.Cut(string(page), "| mistake | id | red line |")
	table, _, _ = strings.Cut(table, "\n\n")
	require.Subset(t, traps.FindAllString(table, -1), traps.FindAllString(string(requirements), -1), "each mistake needs a row")

	for _, row := range strings.Split(table, "\n")[2:] {
		cells := strings.Split(row, " | ")
		require.Len(t, cells, 4, row)
		line := cells[2]
		named := names.FindAllStringSubmatch(cells[3], -1)
		require.True(t, line == "none" || len(named) > 0, "%s has no mutant", row)
		for _, name := range named {
			m := mutant(name[1])
			if line != "none" {
				requireRedLine(t, m, line)
			}
		}
		for _, test := range goTests.FindAllString(cells[3], -1) {
			require.Contains(t, string(requirements), test)
		}
	}
}

// requireRedLine requires that the line runs the mutant's variant with the mutant's check, and fails with that check.
func requireRedLine(t *testing.T, m mutants.Mutant, line string) {
	t.Helper()
	criteria, err := ChooseCriteria(Criteria(), []string{line})
	require.NoError(t, err, m.Name)
	chosen, err := Select(GateScenarios(All(Draw{RealDelays: true}), criteria), []string{m.Scenario})
	require.NoError(t, err, "%s does not run the variant of %s", line, m.Name)
	require.Contains(t, chosen[0].For(chosen[0].Variants[0], 1).Checks, m.Invariant, m.Name)
	sum := passedGate(t)
	editVariant(&sum, m.Scenario, finds(verify.Fail, m.Invariant))
	require.Equal(t, verify.Fail, DecideGate(sum, criteria, again).Verdict, m.Name)
}
