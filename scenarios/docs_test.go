package scenarios

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/docgen"
	"mailproof/reports"
)

func TestDocsListEveryCheck(t *testing.T) {
	t.Parallel()
	const page = "../docs/reference/checks.md"
	// Package verify adds the checks of the run itself, which no scenario names.
	general := append(runner.EveryEmail(), "well-formed-history", "assurance", "provider-breach")
	requirements := regexp.MustCompile(` \((M6|A1|A2|AC|OB|TRAP|CASE|C-)[^)]*\)`)
	rows := map[string]string{}
	for _, c := range slices.Concat(verify.Checks(), scenariocheck.All()) {
		mark := "some"
		if slices.Contains(general, c.Name) {
			mark = "every"
		}
		name := docgen.Code(reports.CheckName(c.Name))
		if reports.CheckName(c.Name) != c.Name {
			name += " (id " + docgen.Code(c.Name) + ")"
		}
		rows[mark] += fmt.Sprintf("| %s | %s |\n", name, requirements.ReplaceAllString(c.Statement, ""))
	}
	require.Equal(t, len(general), strings.Count(rows["every"], "\n"), "a name in general is no check")
	rows["every"] += docgen.Row(docgen.Code(runner.NoHang), "No step [times out while it waits for the system](../harness/gate.md#a-system-that-hangs).")

	for mark, table := range rows {
		docgen.Block(t, page, mark, docgen.Header("check", "what must hold")+table)
	}
}

func TestDocsListEveryScenario(t *testing.T) {
	t.Parallel()
	var text string
	crashes := docgen.Header("scenario", "crash points", "variants", "further checks", "further settings")
	crashSettings := assignments(crashSystem().Env)
	for _, s := range All(Draw{}) {
		require.NotEmpty(t, s.Title, s.Name)
		var variants []string
		for _, v := range s.Variants {
			variants = append(variants, v.Name())
		}
		if setup := s.Sample(); s.OnDemand && setup.System.CrashPoints {
			settings := assignments(setup.System.Env)
			require.Subset(t, settings, crashSettings, s.Name)
			settings = slices.DeleteFunc(settings, func(setting string) bool { return slices.Contains(crashSettings, setting) })
			_, part, _ := strings.Cut(s.Title, ": ")
			crashes += docgen.Row(docgen.Code(s.Name), part, docgen.Code(variants...), docgen.Code(furtherChecks(setup.Checks)...), docgen.Code(settings...))
			continue
		}
		text += fmt.Sprintf("\n## %s\n\n> %s\n\n", s.Name, s.Title)
		text += "- **Run by:** " + runBy(s) + "\n"
		text += describeVariants(s)
	}
	docgen.Block(t, "../docs/reference/scenarios.md", "scenarios", text)
	docgen.Block(t, "../docs/reference/scenarios.md", "crashes", crashes+"\nAll of them set "+docgen.Code(crashSettings...)+".\n")
}

// seedsThatRun counts with how many of three seeds in a row "make chaos" runs a variant.
func seedsThatRun(scenario, variant string) (seeds int) {
	for seed := range uint64(3) {
		names := ShortOf(seed)
		if slices.Contains(names, scenario) || slices.Contains(names, scenario+"/"+variant) {
			seeds++
		}
	}
	return seeds
}

// runBy names the make target that runs a scenario, and says so if that target leaves variants out.
func runBy(s runner.Scenario) string {
	if s.OnDemand {
		return docgen.Code("make chaos SCENARIO=" + s.Name)
	}
	if !slices.Contains(Short(), s.Name) {
		return "`make chaos-all`"
	}
	var always []string
	for _, v := range s.Variants {
		if seedsThatRun(s.Name, v.Name()) == 3 {
			always = append(always, v.Name())
		}
	}
	switch len(always) {
	case len(s.Variants):
		return "`make chaos`"
	case 0:
		return "`make chaos` (one variant, which the seed chooses) and `make chaos-all`"
	default:
		return "`make chaos` (only " + docgen.Code(always...) + ") and `make chaos-all`"
	}
}

// inChaos says whether "make chaos" runs the variant that catches a mutant, with the same settings.
func inChaos(m mutants.Mutant) string {
	scenario, variant, _ := strings.Cut(m.Scenario, "/")
	seeds := seedsThatRun(scenario, variant)
	switch {
	case seeds == 0 || len(m.Env) > 0:
		return "not run"
	case seeds < 3:
		return "caught with one seed in three"
	default:
		return "caught"
	}
}

func listItem(label string, names ...string) string {
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("- **%s:** %s\n", label, docgen.Code(names...))
}

func furtherChecks(checks []string) []string {
	return slices.DeleteFunc(slices.Clone(checks), func(name string) bool { return slices.Contains(runner.EveryEmail(), name) })
}

// describeVariants lists together the variants that have the same description.
func describeVariants(s runner.Scenario) (text string) {
	var descriptions []string
	variants := map[string][]string{}
	for _, v := range s.Variants {
		description := describeVariant(s, v)
		if variants[description] == nil {
			descriptions = append(descriptions, description)
		}
		variants[description] = append(variants[description], v.Name())
	}
	for _, description := range descriptions {
		text += listItem("Variants", variants[description]...)
		for line := range strings.Lines(description) {
			if len(descriptions) > 1 {
				text += "  "
			}
			text += line
		}
	}
	return text
}

// describeVariant lists faults, checks and settings. Where the seed chooses among faults, it lists those of many seeds.
func describeVariant(s runner.Scenario, v runner.Variant) string {
	const seeds = 30
	first := s.For(v, 1)
	var faultNames, checks []string
	inEverySeed := assignments(first.System.Env)
	isDrawn := false
	for seed := range uint64(seeds) {
		drawn := s.For(v, seed+1)
		isDrawn = isDrawn || !slices.Equal(drawn.FaultNames, first.FaultNames)
		faultNames = append(faultNames, drawn.FaultNames...)
		checks = append(checks, furtherChecks(drawn.Checks)...)
		settings := assignments(drawn.System.Env)
		inEverySeed = slices.DeleteFunc(inEverySeed, func(setting string) bool { return !slices.Contains(settings, setting) })
	}
	if !isDrawn {
		return listItem("Faults", first.FaultNames...) +
			listItem("Further checks", furtherChecks(first.Checks)...) +
			listItem("Settings", inEverySeed...)
	}
	slices.Sort(faultNames)
	slices.Sort(checks)
	return listItem("Faults are drawn from", slices.Compact(faultNames)...) +
		listItem("Further checks", slices.Compact(checks)...) +
		listItem("Settings", inEverySeed...)
}

func assignments(env map[string]string) (all []string) {
	for name, value := range env {
		if value != "" { // else the default applies
			all = append(all, name+"="+value)
		}
	}
	slices.Sort(all)
	return all
}

func TestDocsListEveryMutant(t *testing.T) {
	t.Parallel()
	all, err := mutants.All()
	require.NoError(t, err)
	table := docgen.Header("mutant", "defect", "scenario", "check", "settings", "in `make chaos`")
	for _, m := range all {
		patch := fmt.Sprintf("[`%s`](../../harness/mutants/%[1]s.patch)", m.Name)
		table += docgen.Row(patch, m.Title, docgen.Code(m.Scenario), docgen.Code(m.Invariant), docgen.Code(assignments(m.Env)...), inChaos(m))
	}
	docgen.Block(t, "../docs/harness/mutants.md", "mutants", table)
}

func TestDocsShowAScheduleThatCanRun(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/harness/write-a-scenario.md")
	require.NoError(t, err)
	yourEmails, err := os.ReadFile("../docs/harness/your-emails.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```jsonc?\n(.*?)```").FindAllSubmatch(append(page, yourEmails...), -1)
	require.NotEmpty(t, examples)
	for _, example := range examples {
		schedule, err := runner.ParseSchedule("docs/harness/write-a-scenario.md", example[1])
		require.NoError(t, err)
		require.NotEmpty(t, schedule.Faults)
		require.Empty(t, schedule.Warnings())
	}
}
