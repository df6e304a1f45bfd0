//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/verify"
	"mailproof/reports"
)

// standIn replaces each program that .ci/run calls. It notes the call, and fails if that matches $FAILS.
const standIn = `#!/usr/bin/env bash
call="${0##*/} $*"
echo "$call" >>calls
case $call in
"mailproof gate --seed 1") echo "$GATE_OUTPUT"; exit "$GATE_EXIT" ;;
"mailproof gate"*) echo "$GATE_OUTPUT"; exit "$REPEAT_EXIT" ;;
"only-installed.sh "*) exec "$@" ;;
"make test") printf 'a package\n\n=== Skipped\none\n\nDONE 7 tests\n' ;;
esac
[[ $call != $FAILS ]]
`

// runCI runs .ci/run among stand-ins.
func runCI(t *testing.T, env ...string) (output, calls string, exit int) {
	t.Helper()
	script, err := os.ReadFile("../../.ci/run")
	require.NoError(t, err)
	dir := t.TempDir()
	for _, sub := range []string{".ci", "bin", "examples/inbox"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, sub), 0o755))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".ci/run"), script, 0o644))
	for _, name := range []string{"bin/make", "bin/mailproof", "bin/chromium", "bin/npm", "examples/inbox/run.sh", ".ci/only-installed.sh"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(standIn), 0o755))
	}
	cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/run"))
	cmd.Env = append([]string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "GATE_EXIT=0"}, env...)
	printed, _ := cmd.CombinedOutput() // the exit code is returned
	noted, err := os.ReadFile(filepath.Join(dir, "calls"))
	require.NoError(t, err, "%s", printed)
	return string(printed), string(noted), cmd.ProcessState.ExitCode()
}

// gateOutput returns what the gate prints. The variant busy/p ran on a busy machine.
func gateOutput(verdict verify.Verdict, criteria ...reports.Criterion) string {
	var out strings.Builder
	_ = decision(&out, "run", reports.Summary{ // the error only repeats the verdict
		Scenarios: []reports.Scenario{{Name: "busy", Policy: "p", Machine: "the machine was late"}, {Name: "quiet", Policy: "p"}},
		Gate:      &reports.Gate{Verdict: verdict, Criteria: criteria},
	}, "")
	return out.String()
}

func TestCIRepeatsOnlyWhatABusyMachineMadeInvalid(t *testing.T) {
	var (
		passed  = reports.Criterion{ID: "AC1", Verdict: verify.Pass, Variants: []string{"busy/p"}}
		busy    = reports.Criterion{ID: "AC4", Verdict: verify.Invalid, Variants: []string{"busy/p"}}
		late    = reports.Criterion{ID: "AC6", Verdict: verify.Invalid, Findings: []verify.Finding{{Verdict: verify.Invalid, Limit: true}}}
		invalid = reports.Criterion{ID: "AC5", Verdict: verify.Invalid, Variants: []string{"quiet/p"}}
		failed  = reports.Criterion{ID: "AC7", Verdict: verify.Fail, Variants: []string{"busy/p"}}
	)
	busyGate := gateOutput(verify.Invalid, passed, busy, late)
	for name, c := range map[string]struct {
		output, gateExit, repeatExit string
		exit                         int
	}{
		"pass":                       {gateOutput(verify.Pass, passed), "0", "", 0},
		"busy, then pass":            {busyGate, "3", "0", 0},
		"busy twice":                 {busyGate, "3", "3", 1},
		"busy, then fail":            {busyGate, "3", "1", 1},
		"fail on a busy machine":     {gateOutput(verify.Fail, busy, failed), "1", "", 1},
		"invalid for another reason": {gateOutput(verify.Invalid, busy, invalid), "3", "", 1},
		"harness error":              {busyGate, "4", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			output, calls, exit := runCI(t, "GATE_OUTPUT="+c.output, "GATE_EXIT="+c.gateExit, "REPEAT_EXIT="+c.repeatExit)
			require.Equal(t, c.exit, exit, output)
			want := "only-installed.sh make test\nmake test\n"
			if c.repeatExit != "" {
				want += "mailproof gate --seed 1 --only AC4,AC6\n"
				require.Regexp(t, `\d+ s +gate +INVALID`, output)
			}
			_, afterGate, _ := strings.Cut(calls, "mailproof gate --seed 1\n")
			require.Equal(t, want, afterGate)
			require.Regexp(t, `s  in all\n\n=== Skipped\none\n\nDONE 7 tests\n$`, output)
		})
	}
	require.NotContains(t, gateOutput(verify.Fail, busy, failed), "machine busy")
}

func TestCIFailsIfAnyStepDoes(t *testing.T) {
	for pattern, reachesGate := range map[string]bool{
		"make lint SKIP*": false, "make lint ONLY*": false, "make build": false, "mailproof setup*": false,
		"make*cases*": true, "run.sh*": true, "make test-long": true, "make test": true,
	} {
		t.Run(pattern, func(t *testing.T) {
			output, calls, exit := runCI(t, "FAILS="+pattern)
			require.Equal(t, 1, exit, output)
			require.Equal(t, 1, strings.Count(output, "FAILED"), output)
			require.Equal(t, reachesGate, strings.Contains(calls, "mailproof gate"), calls)
		})
	}
}
