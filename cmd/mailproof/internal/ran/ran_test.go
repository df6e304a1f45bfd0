package ran

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
)

const program = `package main

import (
	"os"
	"syscall"
)

func main() {
	switch os.Args[1] {
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "exit":
		println()
	case "never":
		if len(os.Args) > 2 {
			unused()
		}
	}
}
`

func TestAKilledProcessKeepsItsCountersAndProcessesAddUp(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "system/render"), 0o755))
	for name, text := range map[string]string{
		"go.mod": "module mailproof\n\ngo 1.26\n", "system/render/a.go": program,
		"system/render/b.go": "package main\n\nfunc unused() {\n\tprintln()\n}\n", "system/render/c.go": "package main\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o644))
	}
	source := Source{Root: root, Files: []File{{Path: "system/render/a.go"}, {Path: "system/render/b.go"}, {Path: "system/render/c.go"}}}
	blocks, err := CountBlocks(t.Context(), source, t.TempDir())
	require.NoError(t, err)
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay="+blocks.Overlay, "-o", "service", "./system/render")
	build.Dir = root
	_, err = output(build)
	require.NoError(t, err)
	run := func(how string) error {
		cmd := exec.CommandContext(t.Context(), filepath.Join(root, "service"), how)
		cmd.Env = []string{blocks.Env()}
		return cmd.Run()
	}
	require.EqualError(t, run("kill"), "signal: killed")
	require.NoError(t, run("exit"))

	code, profile, err := blocks.Report()
	require.NoError(t, err)
	require.Equal(t, []summary.CodePackage{{Name: "system/render", OnPath: true, Statements: 6, Ran: 3, NotRun: []summary.Branch{
		{File: "system/render/a.go", Line: 14, Func: "main", Text: `case "never":`, Statements: 2},
		{File: "system/render/b.go", Line: 3, Func: "unused", Text: "func unused() {", Statements: 1},
	}}}, code.Packages)
	// The profile keeps the positions of "go tool cover", which leave out the braces.
	require.Contains(t, string(profile), "mailproof/system/render/b.go:4.2,5.1 1 0\n")
}

// A folder that has moved would drop out of the share without a word.
func TestEachFolderOfAnEmailsPathIsInAService(t *testing.T) {
	t.Parallel()
	source, err := List(t.Context(), true, true)
	require.NoError(t, err)
	for _, name := range emailPath {
		at := slices.IndexFunc(source.Files, func(f File) bool { return f.isBelow(name) })
		require.GreaterOrEqual(t, at, 0, name)
		require.Equal(t, name != "system/monolith", source.Files[at].Pipeline, name)
	}
}

func TestAnEmailsPathHasThePackagesThatChooseHoldAndSettleIt(t *testing.T) {
	t.Parallel()
	source, err := List(t.Context(), true, true)
	require.NoError(t, err)
	onPath := map[string]bool{}
	for _, f := range source.Files {
		onPath[path.Base(f.Package())] = f.OnPath()
	}
	require.Subset(t, onPath, map[string]bool{
		"scheduler": true, "budget": true, "holds": true, "overtake": true, "backlog": true, "postfixlog": true, "lanes": true, "polling": true,
		"support": false, "metrics": false, "logging": false, "config": false,
	})
}
