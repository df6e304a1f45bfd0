//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const testThatRunsAScript = `package shop

import (
	"os/exec"
	"testing"
)

func TestScript(t *testing.T) {
	if err := exec.Command("sh", "script.sh").Run(); err != nil {
		t.Fatal(err)
	}
}
`

func TestMakeTestNoticesAChangeThatOnlyAChildProcessSees(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".ci/test.sh":  {Data: []byte(read(t, ".ci/test.sh"))},
		"go.mod":       {Data: []byte("module shop\n")},
		"shop_test.go": {Data: []byte(testThatRunsAScript)},
	}))
	runWith := func(script string) (string, error) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "script.sh"), []byte(script), 0o644))
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/test.sh"), "short", "./...", "-vet=off")
		cmd.Env = append(os.Environ(), "RACE=", "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := runWith("exit 0")
	require.NoError(t, err, out)
	out, err = runWith("exit 1")
	require.Error(t, err, out)
	require.Contains(t, out, "--- FAIL: TestScript")
}

// goStandIn lists the folders of packages, prints every other call, and fails if that matches $FAILS.
const goStandIn = `#!/usr/bin/env bash
if [ "$2" = -f ]; then printf '%s\n' broker database pure; exit; fi
echo "$*" >&2
[[ $* != $FAILS ]]
`

func TestMakeTestRunsThePackagesInTiers(t *testing.T) {
	dir := t.TempDir()
	const startsServers = "\t\"mailproof/harness/infra/teststack\"\n"
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".ci/test.sh":        {Data: []byte(read(t, ".ci/test.sh"))},
		"go":                 {Data: []byte(goStandIn), Mode: 0o755},
		"pure/a_test.go":     {Data: []byte("go work()")},
		"database/a_test.go": {Data: []byte(startsServers + "infra.Spec{Postgres: true}")},
		// In one piece, this text would put the present package among those with brokers.
		"broker/a_test.go": {Data: []byte(startsServers + "infra.Spec{Kafka" + ": true}")},
	}))
	const allTiers = `^test -json .* pure\ntest .* database\n(list -export .* broker\n)+test .* -p [1-9]\d* broker\n$`
	for name, c := range map[string]struct {
		suite, env, want string
		exit             int
	}{
		"brokers come last":              {"short", "RACE=", allTiers, 0},
		"an early failure is remembered": {"short", "FAILS=*pure", allTiers, 1},
		"unit starts no server":          {"unit", "RACE=0", `^test -json .* pure\n$`, 0},
		"unit can fail":                  {"unit", "FAILS=*pure", `pure\n$`, 1},
		"the race detector is asked for": {"unit", "RACE=1", `^test -race .* pure\n$`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/test.sh"), c.suite, "./...")
			cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GO=./go", c.env}
			out, _ := cmd.CombinedOutput() // the exit code is checked
			require.Regexp(t, c.want, string(out))
			require.Equal(t, c.exit, cmd.ProcessState.ExitCode())
		})
	}
}

func TestMakeTestRunsMorePackagesOnMoreCores(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".ci/test.sh":        {Data: []byte(read(t, ".ci/test.sh"))},
		"go":                 {Data: []byte(goStandIn), Mode: 0o755},
		"nproc":              {Data: []byte("#!/bin/sh\necho $CORES"), Mode: 0o755},
		"awk":                {Data: []byte("#!/bin/sh\necho $FREE_KB"), Mode: 0o755},
		"pure/a_test.go":     {},
		"database/a_test.go": {},
		"broker/a_test.go":   {},
	}))
	for machine, want := range map[string]string{
		"CORES=2 FREE_KB=64000000": "-p 4 ", "CORES=16 FREE_KB=64000000": "-p 32 ", "CORES=16 FREE_KB=2200000": "-p 3 ", "CORES=2 FREE_KB=9": "-p 1 ",
	} {
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/test.sh"), "unit", "./...")
		cmd.Env = append(strings.Fields(machine), "PATH="+dir+":"+os.Getenv("PATH"), "GO=./go")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), want, machine)
	}
}

func TestMakeTestHasTheSeedOfCIUnlessOneIsGiven(t *testing.T) {
	t.Parallel()
	for env, seed := range map[string]string{"SEED=": "1", "SEED=7": "7", "RAPID_SEED=8": "8"} {
		dryRun := exec.CommandContext(t.Context(), "make", "-C", repository, "-n", "test")
		dryRun.Env = append(os.Environ(), "MAKEFLAGS=", "SEED=", "RAPID_SEED=", env)
		out, err := dryRun.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), `RAPID_SEED="`+seed+`"`)
	}
}
