package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// output runs a program in dir and returns what it printed. Its error quotes stderr.
func output(dir, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, stderr.String())
	}
	return string(out), nil
}

// wholeHistory returns an error that says what to do, if the clone lacks a part of the history.
func wholeHistory(root string, commit string) error {
	shallow, err := output(root, "git", "rev-parse", "--is-shallow-repository")
	if err != nil {
		return fmt.Errorf("the releases are read from the history, so this must be a git clone: %w", err)
	}
	if strings.TrimSpace(shallow) == "true" {
		return errors.New(`this clone is shallow and lacks the releases: run "git fetch --unshallow" (in GitHub Actions: checkout with fetch-depth: 0)`)
	}
	if _, err := output(root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		return fmt.Errorf("this clone lacks the release %s; fetch the project's history: %w", commit, err)
	}
	return nil
}

// sourceOf returns a folder with the files of a commit. The folder stays in the user's cache,
// because Go compiles a package again when its path changes.
func sourceOf(root, commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	id, err := output(root, "git", "rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "mailproof", "released-source", strings.TrimSpace(id))
	if isDir(dir) {
		return dir, nil
	}
	if err := extract(root, commit, dir); err != nil && !isDir(dir) { // else another run was faster
		return "", fmt.Errorf("the source of %s: %w", commit, err)
	}
	return dir, nil
}

// extract makes dir whole or not at all.
func extract(root, commit, dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(filepath.Dir(dir), "new-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	if _, err := output(root, "git", "archive", "--prefix", "source/", "-o", filepath.Join(tmp, "tar"), commit); err != nil {
		return err
	}
	if _, err := output(tmp, "tar", "-xf", "tar"); err != nil {
		return err
	}
	return os.Rename(filepath.Join(tmp, "source"), dir)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// checkMigrations names each migration of the release that is changed, moved or removed.
func checkMigrations(root, commit string) (breaches []string, err error) {
	changed, err := output(root, "git", "diff", "--name-only", "--no-renames", "--diff-filter=a", commit, "--", ":(glob)system/**/migrations/*.sql")
	for file := range strings.FieldsSeq(changed) {
		breaches = append(breaches, fmt.Sprintf("%s differs from release %s, whose databases have applied it: restore it, and add a new migration", file, commit))
	}
	return breaches, err
}
