//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/cli"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	if os.Getenv(asMailproof) != "" {
		os.Exit(run(append([]string{"mailproof"}, os.Args[1:]...)))
	}
	_ = os.Setenv(snapshotsVariable, "off") // a test that wants a cache names its own
	m.Run()
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		code int
	}{
		{nil, 0},
		{verdictError{verify.Pass}, 0},
		{verdictError{verify.SkippedRun}, 0},
		{verdictError{verify.Fail}, 1},
		{verdictError{verify.Undecided}, 2},
		{verdictError{verify.Invalid}, 3},
		{verdictError{verify.HarnessError}, 4},
		{errors.Join(verdictError{verify.Fail}, errors.New("stopping")), 1},
		{fmt.Errorf("start: %w", errInterrupted), 2},
		{cli.Verdict{Code: 3, Text: "nothing to evaluate"}, 3},
		{errors.New("no Postgres server"), 4},
		{usage(errors.New("unknown flag: --sead")), 64},
		{usage(nil), 0},
		{finished(0), 0},
		{finished(3), 3},
		{finished(-1), 4}, // killed by a signal
	} {
		var out strings.Builder
		require.Equal(t, c.code, exitCode(c.err, &out), "%v", c.err)
	}
}

func TestVerdictIsNotPrintedAsAnErrorButOthersAre(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	exitCode(verdictError{verify.Fail}, &out)
	require.Empty(t, out.String())
	exitCode(errors.New("no Postgres server"), &out)
	require.Equal(t, "mailproof: no Postgres server\n", out.String())
}

// TestMistakesInTheCommandLine start nothing and have an exit code of their own:
// a caller must not take them for a verdict.
func TestMistakesInTheCommandLine(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"gaet"},
		{"gate", "--sead", "7"},
		{"gate", "--seed", "seven"},
		{"gate", "AC1"},
		{"gate", "--only", "AC9"},
		{"bench", "--only", "hoops"},
		{"bench", "--only", "required,hops"},
		{"chaos", "--scenario", "t9.9"},
		{"chaos", "--scenario", "duplicate-events", "--disable-fault", "lose-250"},
		{"crash-table", "--point", "nowhere"},
		{"mutants", "no-such-defect"},
		{"mutants", "--draw", "3"},
		{"mutants", "--search", "1m", "--draw", "3", "--quick"},
		{"mutants", "--search", "1m", "--draw", "3", "auto-ack"},
		{"search", "--coverage", "--overlay", "main.go"},
		{"search", "--within", "1m"},
		{"search", "no-such-file.yaml"},
		{"search", "../../examples/monolith/mailproof.yaml", "--coverage"},
		{"search", "../../examples/monolith/mailproof.yaml", "--schedule", "main.go"},
		{"check"},
		{"compare"},
		{"fake", "stmp"},
		{"gate", "--only", ""},
		{"bench", "--only", ""},
		{"bench", "--out", os.DevNull + "/document.md"},
		{"bench", "--out", "."},
		{"crash-table", "--write", os.DevNull + "/table.md"},
		{"chaos", "--provider", "nowhere"},
		{"chaos", "--overlay", "no-such-file.json"},
		{"chaos", "--seed", "-1"},
		{"chaos", "--env", "X"},
		{"chaos", "--all", "--scenario", "duplicate-events"},
		{"chaos", "--resume", "no-such-run"},
		{"chaos", "--resume", ".", "--seed", "7"},
		{"up", "--policy", "never"},
	} {
		var out strings.Builder
		root := rootCommand("mailproof")
		root.SetOut(io.Discard)
		require.Equal(t, exitUsage, exitCode(execute(t.Context(), root, args), &out), "%v", args)
		require.Regexp(t, `(?s)^mailproof: .*\n--help says what there is\n$`, out.String(), "%v", args)
	}
}

// A document that is written at the end of a long run is looked at before it.
func TestWritable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "new", "table.md")
	require.NoError(t, writable(file))
	entries, err := os.ReadDir(filepath.Dir(file))
	require.NoError(t, err)
	require.Empty(t, entries, "nothing is left")
	require.NoError(t, os.WriteFile(file, []byte("before"), 0o600))
	require.NoError(t, writable(file))
	body, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "before", string(body))
	require.ErrorContains(t, writable(filepath.Join(file, "below")), "cannot be written")
}

func TestAgainRepeatsEveryFlagThatMatters(t *testing.T) {
	t.Parallel()
	f := chaosFlags{
		scenarios: []string{"kill-mid-send"}, seed: 7, realDelays: true, disabled: []string{"lose-250"}, noTraffic: true,
		overlay: "o.json", env: []string{"NOTIFYD_SWEEPER=off"}, out: "runs",
	}
	require.Equal(t, "bin/mailproof chaos --scenario kill-mid-send --real-delays --disable-fault lose-250 --no-traffic --overlay o.json --env NOTIFYD_SWEEPER=off --seed 7",
		f.again("bin/mailproof"))
	require.Contains(t, f.again("bin/mailproof", "kill-mid-send/at-most-once"), "--scenario kill-mid-send/at-most-once ")
	require.Equal(t, "mailproof chaos --seed 7", chaosFlags{seed: 7}.again("mailproof"))
}

func TestListNamesEveryScenario(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.NoError(t, listScenarios(&out, scenarios.All(scenarios.Draw{})))
	for _, s := range scenarios.All(scenarios.Draw{}) {
		require.Contains(t, out.String(), s.Name)
		require.Contains(t, out.String(), s.Title)
	}
}

func TestLastLineOfARedRunIsTheCommandThatRunsItAgain(t *testing.T) {
	dir, err := newRunDir(t.TempDir(), 7)
	require.NoError(t, err)
	var out strings.Builder
	sum := summary.Run{Verdict: verify.Fail, Seed: 7, Scenarios: []summary.Scenario{
		{Name: "duplicate-events", Policy: "at-least-once", Verdict: verify.Pass},
		{Name: "kill-mid-send", Policy: "at-most-once", Verdict: verify.Fail, Findings: []verify.Finding{{Invariant: "nothing-lost", Verdict: verify.Fail, Key: "ticket:1", Text: "lost"}}},
	}}
	err = report(&out, chaosFlags{seed: 7}, "bin/mailproof", dir, sum)
	require.Equal(t, 1, exitCode(err, &strings.Builder{}))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Equal(t, "run it again: bin/mailproof chaos --scenario kill-mid-send/at-most-once --seed 7", lines[len(lines)-1])
	require.Contains(t, out.String(), "nothing-lost ticket:1")
	require.FileExists(t, dir+"/../latest/summary.json")
}

func TestLastLineOfAnInterruptedRunResumesIt(t *testing.T) {
	dir, err := newRunDir(t.TempDir(), 7)
	require.NoError(t, err)
	f := chaosFlags{all: true, env: []string{"NOTIFYD_SWEEPER=off"}, seed: 7}
	var out strings.Builder
	err = report(&out, f, "bin/mailproof", dir, summary.Run{Verdict: verify.Undecided, Seed: 7, Left: 3, Args: f.args()})
	require.Equal(t, 2, exitCode(err, &strings.Builder{}))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.True(t, strings.HasSuffix(lines[len(lines)-1], "bin/mailproof chaos --resume "+dir), lines)

	// The command finds the flags of the run in its folder. An unknown provider
	// shows that they are used, and starts nothing.
	f.provider = "nowhere"
	require.NoError(t, reports.Write(dir, summary.Run{Verdict: verify.Undecided, Seed: 7, Left: 3, Args: f.args()}))
	err = execute(t.Context(), rootCommand("mailproof"), []string{"chaos", "--resume", dir})
	require.ErrorContains(t, err, "nowhere")

	require.NoError(t, reports.Write(dir, summary.Run{Verdict: verify.Pass, Seed: 7, Args: f.args()}))
	err = execute(t.Context(), rootCommand("mailproof"), []string{"chaos", "--resume", dir})
	require.ErrorContains(t, err, "every variant of the run")
}

func TestLinesFitTheTerminal(t *testing.T) {
	t.Parallel()
	line := "fail kill-mid-send/at-most-once nothing-lost ticket:0c6d: the email of a confirmed booking is neither delivered nor visible as DEAD"
	require.Equal(t, line, screen{}.fit(line), "a log's line stays whole")
	require.Equal(t, line, screen{width: 200}.fit(line))
	narrow := screen{width: 40}.fit(line)
	for l := range strings.SplitSeq(narrow, "\n") {
		require.LessOrEqual(t, len(l), 40, narrow)
	}
	require.Equal(t, strings.Fields(line), strings.Fields(narrow), "no word is lost or parted")
}
