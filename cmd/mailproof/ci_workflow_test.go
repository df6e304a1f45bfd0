//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"mailproof/harness/summary"
	"mailproof/reports"
)

// workflowCommands returns the commands of each job of ci.yml.
func workflowCommands(t *testing.T) map[string][]string {
	t.Helper()
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Run string } }
	}
	require.NoError(t, yaml.Unmarshal([]byte(read(t, ".github/workflows/ci.yml")), &workflow))
	commands := map[string][]string{}
	for name, job := range workflow.Jobs {
		for _, step := range job.Steps {
			commands[name] = append(commands[name], step.Run)
		}
	}
	return commands
}

func TestTheGatesJobRepeatsOnlyWhatABusyMachineMadeInvalid(t *testing.T) {
	steps := strings.Join(workflowCommands(t)["gate"], "\n")
	busy := []string{"AC4", "COMBINED"}
	for name, c := range map[string]struct {
		busy                 []string
		gateExit, repeatExit string
		exit                 int
	}{
		"pass":                       {nil, "0", "", 0},
		"busy, then pass":            {busy, "3", "0", 0},
		"busy twice":                 {busy, "3", "3", 3},
		"busy, then fail":            {busy, "3", "1", 1},
		"fail":                       {nil, "1", "", 1},
		"invalid for another reason": {nil, "3", "", 3},
		"harness error":              {busy, "4", "", 4},
	} {
		t.Run(name, func(t *testing.T) {
			run := t.TempDir()
			require.NoError(t, reports.Write(run, summary.Run{Gate: &summary.Gate{Busy: c.busy}}))
			output, calls, exit := runAmongStandIns(t, steps, "RUN_SEED=1", "RAPID_SEED=1", "RUNNER_TEMP="+t.TempDir(),
				"GATE_RUN="+run, "GATE_EXIT="+c.gateExit, "REPEAT_EXIT="+c.repeatExit)
			require.Equal(t, c.exit, exit, output)
			want := "make build\nmailproof gate --seed 1\n"
			if c.repeatExit != "" {
				want += "mailproof gate --seed 1 --only AC4,COMBINED\n"
			}
			require.Equal(t, want, calls)
		})
	}
}

func TestEachStepWithTestsChecksItsSkips(t *testing.T) {
	runsTests := regexp.MustCompile(`go test|make .*\b(test|cases|postfix|plans|matrix)\b`)
	for job, commands := range workflowCommands(t) {
		for _, command := range commands {
			if runsTests.MatchString(command) && !strings.Contains(command, "apt-get") {
				require.Regexp(t, `^bash \.ci/skips\.sh `+job+" ", command)
			}
		}
	}
}

// fixtureOfSkips has a test that skips.txt lists for the job "test", and one that it does not list.
const fixtureOfSkips = `package fixture

import (
	"testing"
)

func TestPasses(t *testing.T)                  {}
func TestFails(t *testing.T)                   { t.Fail() }
func TestLongRulesFireInPromtool(t *testing.T) { t.SkipNow() }
func TestUnlisted(t *testing.T)                { t.Run("part", func(t *testing.T) { t.SkipNow() }) }
`

func TestASkipFailsTheJobsForWhichItIsNotListed(t *testing.T) {
	fixture := filepath.Join(t.TempDir(), "fixture_test.go")
	require.NoError(t, os.WriteFile(fixture, []byte(fixtureOfSkips), 0o600))
	for _, runner := range []string{"go test -v", "go tool gotestsum --format pkgname --"} {
		for _, c := range []struct {
			job, test string
			exit      int
			unlisted  string
		}{
			{"runner", "TestPasses", 0, ""},
			{"runner", "TestFails", 1, ""},
			{"test", "TestLongRulesFireInPromtool", 0, ""},
			{"runner", "TestLongRulesFireInPromtool", 1, "TestLongRulesFireInPromtool"},
			{"test", "TestUnlisted", 1, "TestUnlisted/part"},
		} {
			args := append([]string{".ci/skips.sh", c.job}, strings.Fields(runner)...)
			cmd := exec.CommandContext(t.Context(), "bash", append(args, "-vet=off", "-run="+c.test, fixture)...)
			cmd.Dir = "../.."
			cmd.Env = append(os.Environ(), "GITHUB_ACTIONS=true")
			output, _ := cmd.CombinedOutput() // the exit code is checked
			require.Equal(t, c.exit, cmd.ProcessState.ExitCode(), "%v\n%s", cmd.Args, output)
			if c.unlisted != "" {
				require.Contains(t, string(output), "FAILED: "+c.unlisted+" was skipped")
			}
		}
	}
}
