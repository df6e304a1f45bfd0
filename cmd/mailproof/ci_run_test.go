//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/reports"
)

// standIn replaces each program that .ci/run calls. It notes the call, and fails if that matches $FAILS, or
// if the property-based tests would draw a new seed. A call that matches $SLOW takes a second, and notes its end too.
const standIn = `#!/usr/bin/env bash
call="${0##*/} $*"
echo "$call" >>calls
[ "$RAPID_SEED" = 1 ] || exit 9
if [[ $call == $SLOW ]]; then sleep 1; echo "the slow step has ended" >>calls; fi
case $call in
"mailproof gate --seed 1") mkdir -p runs/gate; ln -s "$GATE_RUN" runs/gate/latest; exit "$GATE_EXIT" ;;
"mailproof gate"*) exit "$REPEAT_EXIT" ;;
"only-installed.sh "*) exec "$@" ;;
"make test RACE=1") printf 'a package\n\n=== Skipped\none\n\nDONE 7 tests\n' ;;
esac
[[ $call != $FAILS ]]
`

// runCI runs .ci/run among stand-ins.
func runCI(t *testing.T, env ...string) (output, calls string, exit int) {
	t.Helper()
	return runAmongStandIns(t, "bash .ci/run", env...)
}

// runAmongStandIns runs shell commands in a folder with the scripts of CI.
func runAmongStandIns(t *testing.T, commands string, env ...string) (output, calls string, exit int) {
	t.Helper()
	dir := t.TempDir()
	for _, sub := range []string{".ci", "bin", "examples/inbox"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, sub), 0o755))
	}
	for _, script := range []string{".ci/run", ".ci/gate.sh"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, script), []byte(read(t, script)), 0o644))
	}
	for _, name := range []string{"bin/make", "bin/mailproof", "bin/chromium", "bin/npm", "bin/gcc", "bin/promtool", "examples/inbox/run.sh", ".ci/only-installed.sh"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(standIn), 0o755))
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", commands)
	cmd.Dir = dir
	cmd.Env = append([]string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "GATE_EXIT=0", "GATE_RUN=" + dir}, env...)
	printed, _ := cmd.CombinedOutput() // the exit code is returned
	noted, err := os.ReadFile(filepath.Join(dir, "calls"))
	require.NoError(t, err, "%s", printed)
	return string(printed), string(noted), cmd.ProcessState.ExitCode()
}

func TestCIRepeatsOnlyWhatABusyMachineMadeInvalid(t *testing.T) {
	busy := []string{"AC4", "COMBINED"}
	for name, c := range map[string]struct {
		busy                 []string
		gateExit, repeatExit string
		exit                 int
	}{
		"pass":                       {nil, "0", "", 0},
		"busy, then pass":            {busy, "3", "0", 0},
		"busy twice":                 {busy, "3", "3", 1},
		"busy, then fail":            {busy, "3", "1", 1},
		"fail":                       {nil, "1", "", 1},
		"invalid for another reason": {nil, "3", "", 1},
		"harness error":              {busy, "4", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			run := t.TempDir()
			require.NoError(t, reports.Write(run, summary.Run{Gate: &summary.Gate{Busy: c.busy}}))
			output, calls, exit := runCI(t, "GATE_RUN="+run, "GATE_EXIT="+c.gateExit, "REPEAT_EXIT="+c.repeatExit)
			require.Equal(t, c.exit, exit, output)
			want := "only-installed.sh make test RACE=1\nmake test RACE=1\n"
			if c.repeatExit != "" {
				want += "mailproof gate --seed 1 --only AC4,COMBINED\n"
				require.Regexp(t, `\d+ s +gate +INVALID`, output)
			}
			_, afterGate, _ := strings.Cut(calls, "mailproof gate --seed 1\n")
			require.Equal(t, want, afterGate)
			require.Regexp(t, `s  in all\n\n=== Skipped\none\n\nDONE 7 tests\n$`, output)
		})
	}
}

func TestCIFailsIfAnyStepDoes(t *testing.T) {
	for pattern, reachesGate := range map[string]bool{
		"make lint SKIP*": false, "make lint ONLY*": false, "make build": false, "mailproof setup*": false,
		"make*cases*": true, "run.sh*": true, "make test-long*": true, "make test RACE=1": true,
	} {
		t.Run(pattern, func(t *testing.T) {
			output, calls, exit := runCI(t, "FAILS="+pattern)
			require.Equal(t, 1, exit, output)
			require.Equal(t, 1, strings.Count(output, "FAILED"), output)
			require.Equal(t, reachesGate, strings.Contains(calls, "mailproof gate"), calls)
		})
	}
}

// A RabbitMQ cluster does not start within its timeout beside ten busy processes on two cores.
func TestCIEndsItsBackgroundStepsBeforeItStartsBrokers(t *testing.T) {
	for _, pattern := range []string{"make lint ONLY*", "make*cases*"} {
		t.Run(pattern, func(t *testing.T) {
			output, calls, exit := runCI(t, "SLOW="+pattern)
			require.Zero(t, exit, output)
			require.Regexp(t, `(?s)the slow step has ended\n.*make test-long.*mailproof gate`, calls)
		})
	}
}
