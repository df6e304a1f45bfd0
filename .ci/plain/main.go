// Command plain refuses compressed idioms in the Go code that was written after a commit, tests aside.
// Run it in the root of the repository:
//
//	plain COMMIT
//
// It prints one line for each breach, and nothing if there is none.
//
// A statement is old if the commit has the same text, in any file and at any indentation. So code may
// move, also to another package: see [wording]. Each old statement excuses only one of today's, so a copy is new.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: plain COMMIT")
		os.Exit(2)
	}
	breaches, err := newBreaches(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "plain:", err)
		os.Exit(1)
	}
	for _, b := range breaches {
		fmt.Printf("%s:%d: %s\n", b.file, b.line, b.advice)
	}
	if len(breaches) > 0 {
		os.Exit(1)
	}
}

// newBreaches returns the breaches in the working tree that the commit does not have.
func newBreaches(root, commit string) ([]breach, error) {
	if _, err := git(root, "cat-file", "-e", commit+"^{commit}"); err != nil {
		return nil, fmt.Errorf(`this clone lacks commit %s: run "git fetch --unshallow"`, commit)
	}
	old, err := breachesAt(root, commit)
	if err != nil {
		return nil, err
	}
	current, err := breachesSince(root, commit)
	if err != nil {
		return nil, err
	}
	excuse := func(same func(a, b breach) bool) {
		current = slices.DeleteFunc(current, func(b breach) bool {
			i := slices.IndexFunc(old, func(o breach) bool { return same(o, b) })
			if i >= 0 {
				old = slices.Delete(old, i, i+1)
			}
			return i >= 0
		})
	}
	// Those that stayed in their file come first, so that a copy is reported and not its original.
	excuse(func(a, b breach) bool { return a.text == b.text && a.file == b.file })
	excuse(func(a, b breach) bool { return a.text == b.text })
	return current, nil
}

// breachesAt returns the commit's breaches in the files that were changed or removed since.
func breachesAt(root, commit string) ([]breach, error) {
	files, err := sourceFiles(root, "diff", "--name-only", "--no-renames", "--diff-filter=a", commit)
	if err != nil {
		return nil, err
	}
	return breachesIn(files, func(file string) ([]byte, error) { return git(root, "show", commit+":"+file) })
}

// breachesSince returns the working tree's breaches in the files that were changed or added since the commit.
func breachesSince(root, commit string) ([]breach, error) {
	changed, err := sourceFiles(root, "diff", "--name-only", "--no-renames", commit)
	if err != nil {
		return nil, err
	}
	untracked, err := sourceFiles(root, "ls-files", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	return breachesIn(append(changed, untracked...), func(file string) ([]byte, error) {
		return os.ReadFile(filepath.Join(root, file))
	})
}

func breachesIn(files []string, read func(file string) ([]byte, error)) ([]breach, error) {
	var all []breach
	for _, file := range files {
		source, err := read(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was removed
		}
		if err != nil {
			return nil, err
		}
		found, err := findBreaches(file, source)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// sourceFiles runs a git command that lists files, and limits it to Go files that are no tests.
func sourceFiles(root string, args ...string) ([]string, error) {
	out, err := git(root, append(args, "-z", "--", "*.go", ":!*_test.go", ":(glob,exclude)**/testdata/**")...)
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), err
}

func git(root string, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir = root
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return out, nil
}
