// Package ran measures which code of the services has run, also in processes that were killed.
//
// It changes no file of the repository: the services are built with an overlay, so those that ship
// contain nothing of it. The blocks and their statements are those of "go tool cover". "go build
// -cover" is not used, because it writes its counters when a process exits, and a killed one does not.
package ran

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Name is what a file of an overlay calls package counters.
const Name = "mailproofCounters"

const (
	module      = "mailproof/"
	countersDir = "system/platform/counters" // exists in the overlay only
)

//go:embed counters/counters.go
var countersSource []byte

// emailPath are the folders that an email passes through, with all packages below them.
var emailPath = []string{
	"system/booking", "system/outbox", "system/intake", "system/delivery", "system/dispatch", "system/render", "system/provider",
	"system/outcome", "system/notifyd/lanes", "system/monolith",
	"system/platform/kafka", "system/platform/amqp", "system/platform/handover", "system/platform/keybatch", "system/platform/lockwait",
}

// File is a source file of the services.
type File struct {
	Path string // from the root of the repository
	// Pipeline and Monolith say which services are built from it.
	Pipeline, Monolith bool
}

// Package is the folder of the file.
func (f File) Package() string { return path.Dir(f.Path) }

// OnPath reports a file on an email's path.
func (f File) OnPath() bool { return slices.ContainsFunc(emailPath, f.isBelow) }

func (f File) isBelow(folder string) bool { return strings.HasPrefix(f.Path, folder+"/") }

// Source is the files of system/ that services are built from.
type Source struct {
	Root  string // of the repository
	Files []File // in order of path
}

// List finds the source of the pipeline's services, of monolithd, or of both.
func List(ctx context.Context, pipeline, monolith bool) (Source, error) {
	root, err := goCommand(ctx, "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return Source{}, err
	}
	var ofPipeline, ofMonolith []string
	if pipeline {
		ofPipeline, err = filesOf(ctx, module+"system/cmd/bookingd", module+"system/cmd/notifyd")
	}
	if monolith && err == nil {
		ofMonolith, err = filesOf(ctx, module+"system/cmd/monolithd")
	}
	s := Source{Root: strings.TrimSpace(string(root))}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(ofPipeline, ofMonolith)))) {
		s.Files = append(s.Files, File{file, slices.Contains(ofPipeline, file), slices.Contains(ofMonolith, file)})
	}
	return s, err
}

func filesOf(ctx context.Context, programs ...string) (files []string, err error) {
	const format = "{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}"
	out, err := goCommand(ctx, append([]string{"list", "-deps", "-f", format}, programs...)...)
	for file := range strings.FieldsSeq(string(out)) {
		// Package failpoint has other files in a build with crash points.
		if strings.HasPrefix(file, module+"system/") && !strings.HasPrefix(file, module+"system/platform/failpoint/") {
			files = append(files, strings.TrimPrefix(file, module))
		}
	}
	return files, err
}

func goCommand(ctx context.Context, args ...string) ([]byte, error) {
	return output(exec.CommandContext(ctx, "go", args...))
}

func output(cmd *exec.Cmd) ([]byte, error) {
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s, in the source tree of mailproof: %w: %s", filepath.Base(cmd.Path), cmd.Args[1], err, bytes.TrimSpace(said.Bytes()))
	}
	return out, nil
}

// Build is services with counters.
type Build struct {
	Overlay  string // for "go build -overlay"
	counters string
}

// NewBuild writes an overlay into dir, which replaces files below root. These use n counters, through [Name].
func NewBuild(root, dir string, files map[string][]byte, n int) (Build, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Build{}, err
	}
	b := Build{Overlay: filepath.Join(dir, "overlay.json"), counters: filepath.Join(dir, "counters")}
	write := map[string][]byte{b.counters: make([]byte, n)}
	replace := map[string]string{}
	add := func(file string, text []byte) {
		copied := filepath.Join(dir, strings.ReplaceAll(file, "/", "-")+".txt") // "go vet ./..." must not find it
		write[copied], replace[filepath.Join(root, file)] = text, copied
	}
	add(countersDir+"/counters.go", countersSource)
	for file, text := range files {
		if text, err = withImport(file, text); err != nil {
			return Build{}, err
		}
		add(file, text)
	}
	if write[b.Overlay], err = json.Marshal(map[string]any{"Replace": replace}); err != nil {
		return Build{}, err
	}
	for name, body := range write {
		if err := os.WriteFile(name, body, 0o644); err != nil {
			return Build{}, fmt.Errorf("overlay with counters: %w", err)
		}
	}
	return b, nil
}

// withImport imports the counters in the line of the package clause, so that no line moves.
func withImport(file string, text []byte) ([]byte, error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.PackageClauseOnly)
	if err != nil {
		return nil, err
	}
	at := parsed.Name.End() - parsed.FileStart
	return slices.Concat(text[:at], fmt.Appendf(nil, "; import %s %q", Name, module+countersDir), text[at:]), nil
}

// Env is the variable that each process of the build needs, as NAME=value.
func (b Build) Env() string { return "MAILPROOF_COUNTERS=" + b.counters }

// Counters returns a byte for each counter: 1 if any process has set it so far.
func (b Build) Counters() ([]byte, error) { return os.ReadFile(b.counters) }
