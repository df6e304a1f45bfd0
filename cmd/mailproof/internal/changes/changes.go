// Package changes draws small changes of the code on an email's path: defects that nobody chose, and that no
// check or fault was written for. It changes no file of the repository.
package changes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/cmd/mailproof/internal/ran"
)

// Kind is what a change drops.
type Kind string

const (
	Condition Kind = "condition"
	Error     Kind = "error"
	Statement Kind = "statement"
)

var kinds = []Kind{Condition, Error, Statement}

// Change drops one thing from one file.
type Change struct {
	Kind Kind
	File ran.File
	Line int
	Func string

	nth      int    // of the changes of its function
	text     string // of the file
	from, to int    // what is replaced
	// plain is the new text. counted does the same, and sets a counter where the old text would have acted.
	plain, counted string
}

func (c Change) String() string {
	return fmt.Sprintf("%s dropped in %s, %s:%d", c.Kind, c.Func, c.File.Path, c.Line)
}

// notDrawn reports the files about settings, metrics and migrations, and those that open what earlier releases stored.
func notDrawn(name string) bool {
	opensStoredData := strings.HasPrefix(name, "stored_") || strings.HasPrefix(name, "saved_")
	return opensStoredData || slices.Contains([]string{"config.go", "metrics.go", "migrate.go"}, name)
}

// Draw returns n changes that compile, of each kind in turn. Within a kind, each place is equally likely. The
// changes depend on the seed and the source alone, and a larger n begins with the same ones.
func Draw(ctx context.Context, source ran.Source, seed uint64, n int) (drawn []Change, err error) {
	left, err := shuffled(source, seed)
	if err != nil {
		return nil, err
	}
	for len(drawn) < n {
		kind := kinds[len(drawn)%len(kinds)]
		if len(left[kind]) == 0 {
			return nil, fmt.Errorf("only %d changes can be generated: there is no further %s to drop", len(drawn), kind)
		}
		c := left[kind][0]
		left[kind] = left[kind][1:]
		if ok, err := c.compiles(ctx, source.Root); err != nil {
			return nil, err
		} else if ok {
			drawn = append(drawn, c)
		}
	}
	return drawn, nil
}

// shuffled orders the changes by a hash of their place, so that an edit of another function does not change the draw.
func shuffled(source ran.Source, seed uint64) (map[Kind][]Change, error) {
	all := map[Kind][]Change{}
	for _, file := range source.Files {
		if !file.OnPath() || notDrawn(path.Base(file.Path)) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(source.Root, file.Path))
		if err != nil {
			return nil, err
		}
		found, err := changesOf(file, string(text))
		if err != nil {
			return nil, err
		}
		for _, c := range found {
			all[c.Kind] = append(all[c.Kind], c)
		}
	}
	rank := func(c Change) string {
		sum := sha256.Sum256(fmt.Appendln(nil, seed, c.File.Path, c.Func, c.nth, c.plain))
		return string(sum[:])
	}
	for _, list := range all {
		slices.SortStableFunc(list, func(a, b Change) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return all, nil
}

func (c Change) compiles(ctx context.Context, root string) (bool, error) {
	dir, err := os.MkdirTemp("", "mailproof-change-")
	if err != nil {
		return false, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	b, err := c.Build(root, dir)
	if err != nil {
		return false, err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-overlay="+b.Overlay, "./"+path.Dir(c.File.Path))
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0") // as the system is built, so that the cache serves both
	out, err := cmd.CombinedOutput()
	if err != nil && !strings.Contains(string(out), path.Base(c.File.Path)) { // the change is not the cause
		return false, errors.Join(context.Cause(ctx), fmt.Errorf("compile %s: %w: %s", c.File.Package(), err, out))
	}
	return err == nil, nil
}

// Build writes the overlay of the change into dir. Its one counter is set once the dropped code would have acted:
// the statement was reached, there was an error, or the condition had the other value.
func (c Change) Build(root, dir string) (ran.Build, error) {
	return ran.NewBuild(root, dir, map[string][]byte{c.File.Path: []byte(c.text[:c.from] + c.counted + c.text[c.to:])}, 1)
}

// Diff is the change as a patch.
func (c Change) Diff() string {
	const context = 3 // lines
	from, to := strings.LastIndexByte(c.text[:c.from], '\n')+1, c.to+strings.IndexByte(c.text[c.to:], '\n')+1
	lines := func(text string) []string { return slices.Collect(strings.Lines(text)) }
	before, after := lines(c.text[:from]), lines(c.text[to:])
	before, after = before[max(0, len(before)-context):], after[:min(context, len(after))]
	old, changed := lines(c.text[from:to]), lines(c.text[from:c.from]+c.plain+c.text[c.to:to])
	var b strings.Builder
	first, same := c.Line-len(before), len(before)+len(after)
	fmt.Fprintf(&b, "--- a/%s\n+++ b/%[1]s\n@@ -%d,%d +%[2]d,%[4]d @@\n", c.File.Path, first, same+len(old), same+len(changed))
	for i, part := range [][]string{before, old, changed, after} {
		for _, line := range part {
			b.WriteString(" -+ "[i:i+1] + line)
		}
	}
	return b.String()
}
