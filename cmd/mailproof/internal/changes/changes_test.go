package changes

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/cmd/mailproof/internal/ran"
)

const program = `package main

import "os"

var log struct{ Info func() }

func check(n int) (int, error) {
	if n > 1 && n < 9 {
		return 0, os.ErrInvalid
	}
	if n > 99 {
		log.Info()
	}
	panic(n % 2)
}

func main() {
	if _, err := check(len(os.Args)); err != nil {
		os.Exit(7)
	}
}
`

var file = ran.File{Path: "system/render/main.go"}

func module(t *testing.T) ran.Source {
	t.Helper()
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "system/render"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module mailproof\n\ngo 1.26\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(root, file.Path), []byte(program), 0o644))
	return ran.Source{Root: root, Files: []ran.File{file}}
}

func TestEachChangeIsAPatchAndNoneIsOfALog(t *testing.T) {
	t.Parallel()
	all, err := changesOf(file, program)
	require.NoError(t, err)
	root := module(t).Root
	var dropped []string
	for _, c := range all {
		dropped = append(dropped, string(c.Kind)+" "+program[c.from:c.to])
		apply := exec.CommandContext(t.Context(), "git", "apply", "--check", "-")
		apply.Dir, apply.Stdin = root, strings.NewReader(c.Diff())
		out, err := apply.CombinedOutput()
		require.NoError(t, err, "%s%s", out, c.Diff())
	}
	require.ElementsMatch(t, []string{
		"condition n > 1", "condition n < 9", "error os.ErrInvalid", "error err != nil", "statement panic(n % 2)", "statement os.Exit(7)",
	}, dropped)
}

func TestOnlyChangesThatCompileAreDrawn(t *testing.T) {
	t.Parallel()
	_, err := Draw(t.Context(), module(t), 1, 6) // without its panic, check returns nothing
	require.ErrorContains(t, err, "only 5 changes can be generated")
}

func TestTheSeedDecidesTheOrder(t *testing.T) {
	t.Parallel()
	source, first := module(t), map[string]bool{}
	for seed := range uint64(16) {
		one, err := shuffled(source, seed)
		require.NoError(t, err)
		again, err := shuffled(source, seed)
		require.NoError(t, err)
		require.Equal(t, one, again)
		first[one[Condition][0].plain] = true
	}
	require.Len(t, first, 2)
}

func TestAChangeActsAndSaysWhenItsCodeWasNeeded(t *testing.T) {
	t.Parallel()
	all, err := changesOf(file, program)
	require.NoError(t, err)
	root := module(t).Root
	for _, c := range all {
		if c.Kind != Error {
			continue
		}
		b, err := c.Build(root, t.TempDir())
		require.NoError(t, err)
		build := exec.CommandContext(t.Context(), "go", "build", "-overlay="+b.Overlay, "-o", "service", "./system/render")
		build.Dir = root
		require.NoError(t, build.Run())
		for needed, args := range [][]string{nil, {"makes an error"}} {
			cmd := exec.CommandContext(t.Context(), filepath.Join(root, "service"), args...)
			cmd.Env = []string{b.Env()}
			require.Equal(t, needed == 1, cmd.Run() == nil, "%s: with the error dropped it exits with 0", c)
			counters, err := b.Counters()
			require.NoError(t, err)
			require.Equal(t, []byte{byte(needed)}, counters, c)
		}
	}
}
