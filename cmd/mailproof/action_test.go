//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// actionJob is what the scripts of action.yml have left.
type actionJob struct {
	code         int
	log, summary string
	outputs      map[string]string
}

var inputExpression = regexp.MustCompile(`^\$\{\{ inputs\.([\w-]+) \}\}$`)

// stepShell is a variable with the process that a runner signals at a time limit.
const stepShell = "STEP_SHELL"

// runAction runs the scripts of action.yml in dir, as a runner does. It leaves out the steps with a
// condition, which are other actions or change the machine.
func runAction(t *testing.T, dir string, inputs map[string]string) (job actionJob) {
	t.Helper()
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct {
			Steps []struct {
				If, Run string
				Env     map[string]string
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(read(t, "action.yml")), &action))
	self, err := os.Executable()
	require.NoError(t, err)
	inputs["binary"], inputs["setup"] = cmp.Or(inputs["binary"], self), cmp.Or(inputs["setup"], "false")
	temp := t.TempDir()
	file := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(temp, name)) // no step may have written it
		return string(text)
	}
	for _, step := range action.Runs.Steps {
		require.NotContains(t, step.Run, "${{", "the shell would read an expression's value as code")
		if step.If != "" || job.code != 0 {
			continue
		}
		cmd := exec.CommandContext(t.Context(), "bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", "export "+stepShell+"=$$\n"+step.Run)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), asMailproof+"=1", "RUNNER_OS=Linux", "RUNNER_TEMP="+temp,
			"PATH="+strings.ReplaceAll(file("GITHUB_PATH"), "\n", ":")+os.Getenv("PATH"))
		for _, name := range []string{"GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"} {
			cmd.Env = append(cmd.Env, name+"="+filepath.Join(temp, name))
		}
		for name, expression := range step.Env {
			input := inputExpression.FindStringSubmatch(expression)[1]
			require.Contains(t, action.Inputs, input)
			cmd.Env = append(cmd.Env, name+"="+cmp.Or(inputs[input], action.Inputs[input].Default))
		}
		out, err := cmd.CombinedOutput()
		require.True(t, err == nil || errors.As(err, new(*exec.ExitError)), err)
		job.code, job.log = cmd.ProcessState.ExitCode(), job.log+string(out)
	}
	job.summary, job.outputs = file("GITHUB_STEP_SUMMARY"), map[string]string{}
	for line := range strings.Lines(file("GITHUB_OUTPUT")) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		job.outputs[name] = value
	}
	return job
}

// actionShop is a shop of the demo that also leaves files which no artifact can hold.
// expect names both emails of the order, so that a run waits for them and does not end at a silence.
const actionShop = `processes: {worker: '%q demo shop %s'}
prepare: touch "$RUN_DIR/12:00.log" && ln -s ../prepare.log "$RUN_DIR/link"
order: echo "$N $EMAIL" >> "$RUN_DIR/orders"
orders: 1
expect: cut -d ' ' -f 2 "$RUN_DIR/orders" "$RUN_DIR/orders"
quiet: 100ms
`

func TestTheActionEndsAsTheTestDoesAndKeepsItsReport(t *testing.T) {
	t.Parallel()
	for shop, want := range map[string]struct {
		code int
		row  string
	}{buggyShop: {1, "| **FAIL** | 2 of 2 | 0 | 0 | 0 | 1 | 0 |"}, fixedShop: {0, "| PASS | 2 of 2 | 0 | 0 | 0 | 0 | 0 |"}} {
		t.Run(shop, func(t *testing.T) {
			t.Parallel()
			self, err := os.Executable()
			require.NoError(t, err)
			dir, name := t.TempDir(), `-my "shop" $(echo x).yaml`
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, actionShop, self, shop), 0o600))
			job := runAction(t, dir, map[string]string{"file": name, "only": "rejected-after-dot,\n rejected-after-dot", "seed": "7", "network": "host"})
			require.Equal(t, want.code, job.code, job.log)
			require.Equal(t, fmt.Sprint(want.code), job.outputs["exit-code"])
			require.Contains(t, job.summary, want.row)
			require.Contains(t, job.summary, "seed 7")
			require.FileExists(t, filepath.Join(job.outputs["report"], "index.html"))
			left, err := filepath.Glob(filepath.Join(job.outputs["report"], "rejected-after-dot", "data", "*"))
			require.NoError(t, err)
			require.Len(t, left, 2, "only the shop's orders and done")
		})
	}
}

func TestTheActionSaysWhyThereIsNoResult(t *testing.T) {
	t.Parallel()
	const printed = "::error::one\r# two"
	for name, c := range map[string]struct {
		inputs map[string]string
		code   int
		said   string
	}{
		"no file":                  {map[string]string{"file": "nothing.yaml", "setup": "true"}, 64, "nothing.yaml"},
		"a command in an input":    {map[string]string{"seed": "1; touch ran"}, 64, `"1; touch ran" for "--seed" flag: must be a non-negative integer`},
		"quick with only":          {map[string]string{"quick": "true", "only": "paused"}, 64, "--quick and --only"},
		"neither true nor false":   {map[string]string{"setup": "yes"}, 64, "setup"},
		"an application that ends": {map[string]string{"network": "host"}, 3, "::error::one"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), fmt.Appendf(nil, "workload: %q", "echo '"+printed+"'; exit 1"), 0o600))
			job := runAction(t, dir, c.inputs)
			require.Equal(t, c.code, job.code, job.log)
			require.NoFileExists(t, filepath.Join(dir, "ran"))
			require.Contains(t, job.summary, c.said)
			require.Regexp(t, `(?m)^    [^\r\n]*`+regexp.QuoteMeta(c.said), job.summary)
			require.NotRegexp(t, `\r|(?m)^(# two|::error)`, job.summary, "all output is in a block of code")
			first, _, _ := strings.Cut(job.log, "\n")
			token, stopped := strings.CutPrefix(first, "::stop-commands::")
			require.True(t, stopped && len(token) == 32 && strings.HasSuffix(job.log, "\n::"+token+"::\n"), job.log)
		})
	}
}
