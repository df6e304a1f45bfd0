//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/baseline"
	"mailproof/apptest/result"
)

// configIn writes a file into dir, and returns what a test with these flags would use and say.
func configIn(t *testing.T, dir string, f *testFlags) (c apptest.Config, said string) {
	t.Helper()
	path := filepath.Join(dir, "mailproof.yaml")
	require.NoError(t, os.WriteFile(path, []byte("order: x\n"), 0o600))
	f.network = "none"
	c, err := f.config("mailproof", path)
	require.NoError(t, err)
	require.NoError(t, f.useBaseline(&c, func(line string) { said += line }))
	return c, said
}

func TestAQuickTestNamesWhatItLeftOutAndRepeatsWhatItRan(t *testing.T) {
	f := testFlags{quick: true, skip: []string{"reply-lost"}}
	c, _ := configIn(t, t.TempDir(), &f)
	ran := []string{"refused", "paused"}
	res := f.complete(result.Application{Jobs: 1, Faults: []result.Fault{{Name: ran[0]}, {Name: ran[1]}}}, c, "mailproof", "mailproof.yaml")
	named := strings.FieldsFunc(res.Untested(), func(r rune) bool { return strings.ContainsRune(" ,;.", r) })
	for _, name := range faultNames(apptest.FaultsOf(c.File)) {
		require.NotEqual(t, slices.Contains(ran, name), slices.Contains(named, name), name)
	}
	require.Regexp(t, `--only (refused,paused|paused,refused)$`, res.Command)
	require.NotContains(t, res.Command, "--quick", "it would be refused beside --only")

	res.Unfinished = []string{"stopped"}
	require.Contains(t, f.complete(res, c, "mailproof", "mailproof.yaml").Command, " --quick", "after an interruption")

	whole := result.Application{Jobs: 1}
	for _, name := range faultNames(apptest.FaultsOf(c.File)) {
		whole.Faults = append(whole.Faults, result.Fault{Name: name})
	}
	require.Equal(t, "mailproof test x.yaml --seed 0", testFlags{quick: true, network: "none"}.complete(whole, c, "mailproof", "x.yaml").Command)

	whole.Inapplicable = []string{whole.Faults[0].Name}
	whole.Faults = whole.Faults[1:]
	require.NotContains(t, testFlags{quick: true}.complete(whole, c, "mailproof", "x.yaml").Untested(), "(--quick)", "it did not lack the time")
}

func TestAQuickTestKeepsToTheFaultsOfAPartialBaseline(t *testing.T) {
	const entry = "findings:\n  - id: not-retried\n    faults: "
	for text, partial := range map[string]bool{
		entry + "[rejected-once, no-fault]":            true,
		"findings: []":                                 true,
		entry + "[rejected-once, refused]":             false,
		"complete: true\n" + entry + "[rejected-once]": false,
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, baseline.Name), []byte(text), 0o600))
		c, said := configIn(t, dir, &testFlags{quick: true})
		require.Contains(t, c.Only, "rejected-once")
		require.Equal(t, partial, !slices.Contains(c.Only, "refused"), text)
		require.Equal(t, partial, strings.Contains(said, "--update-baseline"), text)
		whole, _ := configIn(t, dir, &testFlags{})
		require.Contains(t, whole.Only, "refused")
	}
}

func TestOnlyAnUpdateWithEveryFaultCompletesABaseline(t *testing.T) {
	dir := t.TempDir()
	only := testFlags{update: true, only: []string{"reply-lost"}}
	for i, step := range []struct {
		update   testFlags
		complete bool
	}{{only, false}, {testFlags{update: true, quick: true}, true}, {only, true}} {
		c, _ := configIn(t, dir, &step.update)
		require.False(t, step.update.timed())
		require.NoError(t, c.UpdateBaseline(nil))
		c, _ = configIn(t, dir, &testFlags{quick: true})
		require.Equal(t, step.complete, slices.Contains(c.Only, "paused"), i)
	}
}
