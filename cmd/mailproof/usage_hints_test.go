//go:build linux

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/benchmarks"
)

func TestAMistakeGetsTheRightCommand(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"chaos --senario lost-reply": "did you mean --scenario?",
		"fake smpt":                  `did you mean "smtp"?`,
		"benchmark":                  "\tbench\n",
		"chaos lost-reply":           `"mailproof chaos --scenario lost-reply"`,
		"gate AC6":                   `"mailproof gate --only AC6"`,
		"gate AC5 AC7":               `"mailproof gate --only AC5 --only AC7"`,
		"chaos mine.jsonc":           `"mailproof chaos --schedule mine.jsonc"`,
		"chaos monolith all":         `"mailproof chaos --target monolith --all"`,
		"chaos --only lost-reply":    "did you mean --scenario?",
		"gate --scenario AC5":        "did you mean --only?",
		"bench hops":                 `"mailproof bench --only hops"`,
		"chaos --scenario lost-reply,kill-mid-sent": `no scenario is called "kill-mid-sent"; did you mean "kill-mid-send"?`,
		"gate --provider nowhere":                   "--provider: ",
		"search mine.json":                          "mailproof chaos --schedule mine.json",
		"gate --env X":                              `--env "X" is not NAME=value`,
	} {
		root := rootCommand("mailproof")
		root.SetOut(io.Discard)
		err := execute(t.Context(), root, strings.Fields(line))
		require.ErrorAs(t, err, new(usageError), line)
		require.ErrorContains(t, err, want, line)
	}
}

func dryRun(t *testing.T, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", append([]string{"-C", repository, "-n"}, args...)...)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "SCHEDULE=nightly") // a variable of the environment selects nothing
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestMakeBenchRunsTheRequiredSectionsUnlessOthersAreChosen(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ target, args, want string }{
		{"bench", "", "--only required --seed 7"},
		{"bench", "--quick", "--only required --seed 7 --quick"},
		{"bench", "--merge --only scale", "--seed 7 --merge --only scale"},
		{"bench", "--only=hops", "--seed 7 --only=hops"},
		{"bench", "--from runs/latest", "--seed 7 --from runs/latest"},
		{"bench-all", "", "--seed 7"},
	} {
		out, err := dryRun(t, c.target, "SEED=7", "ARGS="+c.args)
		require.NoError(t, err, out)
		require.Regexp(t, `(?m)/mailproof bench +`+c.want+` *$`, out)
	}
}

func TestMakeRefusesASelectionThatItWouldDrop(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"bench ONLY=hops":          `make bench does not read ONLY; use ARGS="--merge --only SECTION"`,
		"bench-all ONLY=hops":      `use ARGS="--merge --only SECTION"`,
		"chaos SCHEDULE=mine.json": `ARGS="--schedule FILE"`,
		"gate SCENARIO=AC5":        "use ONLY=AC5",
	} {
		out, err := dryRun(t, strings.Fields(line)...)
		require.Error(t, err, line)
		require.Contains(t, out, want)
	}
	for _, line := range []string{"gate ONLY=AC5", "gate chaos SCENARIO=lost-reply", "chaos ONLY=", "simulate-crashes SCHEDULE=x"} {
		out, err := dryRun(t, strings.Fields(line)...)
		require.NoError(t, err, out)
	}
}

func TestInitPrintsTheBrokerThatItLeavesOut(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"dependencies": {"kafkajs": "2"}}`), 0o600))
	var out strings.Builder
	root := rootCommand("mailproof")
	root.SetOut(&out)
	require.NoError(t, execute(t.Context(), root, []string{"init", dir}))
	require.Contains(t, out.String(), "The application may use Kafka, which this file leaves out.")
	require.NotContains(t, out.String(), "RabbitMQ")
}

func TestTheGateIsRepeatedWithItsProviderAndSettings(t *testing.T) {
	t.Parallel()
	f := gateFlags{seed: 7, provider: "containers", env: []string{"NOTIFYD_SWEEPER=off"}}
	require.Equal(t, "mailproof gate --only AC3 --provider containers --env NOTIFYD_SWEEPER=off --seed 7", f.again("mailproof", "AC3"))
}

func TestTheHelpExplainsEachSectionOfTheBenchmark(t *testing.T) {
	t.Parallel()
	for _, name := range benchmarks.Sections() {
		require.Regexp(t, `(?m)^  `+name+` +\w`, benchCommand("mailproof").Long)
	}
}
