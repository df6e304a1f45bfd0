// Command compatible compares the working tree with a release. Run it in the root of the repository:
//
//	compatible migrations RELEASE  each migration of the release is unchanged
//	compatible api RELEASE         the Go API of the promised packages is compatible, or the upgrade page names the break
//
// It prints one line for each breach, and nothing if there is none.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

var checks = map[string]func(released, current string) (breaches []string, err error){
	"migrations": changedMigrations,
	"api":        unannouncedBreaks,
}

func main() {
	breaches, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "compatible:", err)
		os.Exit(1)
	}
	for _, line := range breaches {
		fmt.Println(line)
	}
	if len(breaches) > 0 {
		os.Exit(1)
	}
}

func run(args []string) ([]string, error) {
	if len(args) != 2 || checks[args[0]] == nil {
		return nil, errors.New("usage: compatible migrations|api RELEASE")
	}
	released, err := os.MkdirTemp("", "mailproof-release-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(released) }()
	if err := extract(args[1], released); err != nil {
		return nil, err
	}
	return checks[args[0]](released, ".")
}

// extract writes the files of a commit into dir.
func extract(commit, dir string) error {
	archive := filepath.Join(dir, "source.tar")
	if out, err := exec.Command("git", "archive", "--output", archive, commit).CombinedOutput(); err != nil {
		return fmt.Errorf(`release %s is read from the history, which "git fetch --unshallow" completes: %w: %s`, commit, err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack release %s: %w: %s", commit, err, out)
	}
	return nil
}
