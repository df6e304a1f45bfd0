//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/provider"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios"
)

// TestAGateWhoseServersDoNotStartSaysSoOfEachCriterion: a CI that reads the files
// finds them, and none of them is green.
func TestAGateWhoseServersDoNotStartSaysSoOfEachCriterion(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	t.Setenv("GITHUB_STEP_SUMMARY", page)
	t.Setenv(provider.Variable, "nowhere")
	out := t.TempDir()
	var said strings.Builder
	err := gate(t.Context(), "bin/mailproof", gateFlags{seed: 7, out: out}, &said)
	require.Equal(t, 4, exitCode(err, &strings.Builder{}))
	require.Equal(t, 10, strings.Count(said.String(), "not evaluated: the infrastructure did not start: "), said.String())
	dir := filepath.Join(out, "latest")
	sum, err := summary.Read(dir)
	require.NoError(t, err)
	g := sum.Gate
	require.Equal(t, verify.HarnessError, g.Verdict)
	require.Len(t, g.Criteria, 10)
	for _, c := range g.Criteria {
		require.Equal(t, verify.HarnessError, c.Verdict, c.ID)
		require.Contains(t, c.Reason, "nowhere", c.ID)
		require.Equal(t, "bin/mailproof gate --only "+c.ID+" --seed 7", c.Command)
	}
	for name, want := range map[string]string{
		"junit.xml": `errors="10"`, "summary.json": "not_run", "summary.md": "no infrastructure was started", "index.html": "nowhere",
	} {
		body, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, string(body), want, name)
	}
	body, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(body), "## Acceptance gate: harness-error")
	require.Equal(t, 1, strings.Count(string(body), "nowhere"), "said once:\n%s", body)

	// Evaluated again it says the same: there is no evidence that could say more.
	cmd := checkCommand()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetOut(&said)
	cmd.SetArgs([]string{dir})
	require.Equal(t, 4, exitCode(cmd.Execute(), &strings.Builder{}))
	after, err := summary.Read(dir)
	require.NoError(t, err)
	again := after.Gate
	require.Equal(t, g.Criteria, again.Criteria)
}

// redGate is the end of a gate in a folder: its summary has one variant, which
// failed.
func redGate(t *testing.T) (dir string, sum summary.Run) {
	t.Helper()
	dir, err := newRunDir(t.TempDir(), 7)
	require.NoError(t, err)
	sum = summary.Run{Seed: 7, Verdict: verify.Fail, Command: "bin/mailproof gate --seed 7", Scenarios: []summary.Scenario{{
		Name: "dlq-replay", Policy: "at-least-once", Verdict: verify.Fail, Dir: "dlq-replay-at-least-once",
		Findings: []verify.Finding{{Invariant: "duplicates-explained", Verdict: verify.Fail, Key: "ticket:1", Text: "2 copies"}},
	}}}
	f := gateFlags{seed: 7, only: []string{"AC5", "AC7"}}
	criteria, err := scenarios.ChooseCriteria(scenarios.Criteria(), f.only)
	require.NoError(t, err)
	g := scenarios.DecideGate(sum, criteria, func(id string) string { return f.again("bin/mailproof", id) })
	g.Only, sum.Gate = f.only, &g
	return dir, sum
}

func TestGateNamesTheCriteriaThatABusyMachineLeftInvalid(t *testing.T) {
	_, sum := redGate(t)
	var out strings.Builder
	require.Error(t, decision(&out, "run", sum, ""))
	require.NotContains(t, out.String(), "machine busy")
	sum.Gate.Busy = []string{"AC5", "AC7"}
	require.Error(t, decision(&out, "run", sum, ""))
	require.Contains(t, out.String(), "\nmachine busy: AC5,AC7 ")
}

func TestLastLineOfARedGateRunsTheRedCriteriaAgain(t *testing.T) {
	t.Setenv("GITHUB_STEP_SUMMARY", "")
	dir, sum := redGate(t)
	var out strings.Builder
	err := settleGate(&out, dir, sum)
	require.Equal(t, 1, exitCode(err, &strings.Builder{}), "fail outweighs the invalid one")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Equal(t, "run the failed criteria again: bin/mailproof gate --only AC5,AC7 --seed 7", lines[len(lines)-1])
	require.Contains(t, out.String(), "AC5 invalid  the run holds no variant permanent-errors/at-least-once")
	require.Contains(t, out.String(), "AC7 fail     duplicates-explained ticket:1: 2 copies")
	require.Contains(t, out.String(), "FAIL  0 of 2 criteria passed, the others were not decided; seed 7")
	for _, name := range []string{"summary.json", "summary.md", "junit.xml", "index.html"} {
		require.FileExists(t, filepath.Join(dir, "..", "latest", name))
	}
}
