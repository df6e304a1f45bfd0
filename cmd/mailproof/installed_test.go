//go:build linux

package main

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/targets"
	"mailproof/scenarios"
)

// runIn runs a program in dir, and returns what it printed and its exit code.
func runIn(t *testing.T, dir string, env []string, argv ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir, append([]string{"GORACE=atexit_sleep_ms=0"}, env...)
	out, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, "%v", err)
	return string(out), cmd.ProcessState.ExitCode()
}

// TestInstalled runs "make install" with a "go" that compiles nothing: this test's binary is mailproof.
func TestInstalled(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	staged, elsewhere, cache := t.TempDir(), t.TempDir(), t.TempDir()
	makeTarget := func(target string) {
		env := []string{"PATH=" + os.Getenv("PATH"), "SELF=" + self, asMailproof + "=1"}
		out, code := runIn(t, repository, env, "make", target, "GO=cmd/mailproof/testdata/go-stub.sh", "DESTDIR="+staged, "PREFIX=/my tools")
		require.Zero(t, code, out)
	}
	makeTarget("install")
	link := filepath.Join(elsewhere, "mp")
	require.NoError(t, os.Symlink(filepath.Join(staged, "my tools", "bin", "mailproof"), link))
	mailproof := func(dir string, args ...string) (string, int) { // without a PATH, so without Go
		return runIn(t, dir, []string{asMailproof + "=1", "XDG_CACHE_HOME=" + cache}, append([]string{link}, args...)...)
	}

	for _, dir := range []string{elsewhere, repository} {
		out, _ := runIn(t, dir, nil, link, "-test.v", "-test.run=^TestInstallationHasTheServicesOfEachScenario$")
		require.Contains(t, out, "--- PASS", dir)
		for what, args := range map[string][]string{
			"mutants": {"mutants", "auto-ack"}, "--coverage": {"search", "--coverage"}, "--overlay": {"chaos", "--overlay", "o.json"},
		} {
			out, code := mailproof(dir, args...)
			require.Equal(t, "mailproof: "+what+" "+targets.ErrNoSource.Error()+"\n", out, dir)
			require.Equal(t, 4, code)
		}
		// The unknown scenario ends each command before it starts a server.
		out, _ = mailproof(dir, "chaos", "--scenario", "none", "--out", elsewhere)
		require.Equal(t, dir == repository, strings.Contains(out, "not this clone's source"), out)
	}
	out, _ := mailproof("/proc", "chaos", "--scenario", "none") // not even root can write there
	require.Contains(t, out, filepath.Join(cache, "mailproof", "runs"))
	out, code := mailproof(elsewhere, "__complete", "cha")
	require.Zero(t, code, out)
	require.Contains(t, out, "chaos")

	makeTarget("uninstall")
	require.NoError(t, filepath.WalkDir(staged, func(path string, entry fs.DirEntry, err error) error {
		require.True(t, entry.IsDir(), "%s is left", path)
		return err
	}))
}

func TestInstallationHasTheServicesOfEachScenario(t *testing.T) {
	if !targets.Installed() {
		t.Skip("TestInstalled runs it")
	}
	plain, ok := targets.Beside()
	require.True(t, ok)
	for _, s := range scenarios.All(scenarios.Draw{}) {
		system := s.Sample().System
		config := targets.BuildConfig{Monolith: system.Monolith, ShiftableClock: len(system.Clocks) > 0}
		if system.CrashPoints {
			config.Tags = []string{"failpoint"}
		}
		built, err := targets.Build(t.Context(), config)
		require.NoError(t, err, s.Name)
		require.Equal(t, system.CrashPoints || config.ShiftableClock, built != plain, s.Name)
		if s.Name == "upgrade" {
			require.ErrorIs(t, s.Unavailable(t.Context(), s.Variants[0]), targets.ErrNoSource)
		}
	}
}

func TestOtherSystemsNameAContainerForEachMissingCommand(t *testing.T) {
	t.Parallel()
	var missing []string
	for _, cmd := range rootCommand("mailproof").Commands() {
		if !slices.Contains([]string{"fake", "inbox", "compare", "judge", "init", "version"}, cmd.Name()) {
			missing = append(missing, cmd.Name())
		}
	}
	require.Subset(t, linuxOnly, missing)

	root := rootCommand("mailproof")
	root.ResetCommands()
	root.AddCommand(containerHints()...)
	err := execute(t.Context(), root, []string{"test", "my shop.yaml", "--seed", "7"})
	require.ErrorContains(t, err, dockerRun+" test 'my shop.yaml' --seed 7")
	require.Contains(t, read(t, "docs/install.md"), dockerRun)
	require.ErrorContains(t, containerHint("chaos", nil), "\n  "+dockerRunUnprivileged+" chaos")
}

func TestVersionFlagHelpAndCompletion(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		version() + "\n": {"--version"}, "--scenario": {"help", "chaos"}, "__complete": {"completion", "bash"},
	} {
		var out strings.Builder
		root := rootCommand("mailproof")
		root.SetOut(&out)
		root.SetErr(io.Discard)
		require.NoError(t, execute(t.Context(), root, args))
		require.Contains(t, out.String(), want)
	}
}
