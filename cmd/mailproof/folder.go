//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/apptest/application"
	"mailproof/harness/targets"
)

// fitToFolder runs before a command, because the working directory may be no clone, the clone of
// another version, or read-only.
func fitToFolder(cmd *cobra.Command, args []string) error {
	if application.Isolated() { // its parent has done this
		return nil
	}
	_, inClone := targets.CloneOf(".")
	if what := needsSource(cmd); what != "" && (targets.Installed() || !inClone) {
		return fmt.Errorf("%s %w", what, targets.ErrNoSource)
	}
	if isSet(cmd, "list") {
		return nil
	}
	if inClone && targets.Installed() && len(args) == 0 && slices.Contains(runOwnSystem, cmd.Name()) {
		cmd.PrintErrf("this installed mailproof runs its own services, not this clone's source; for that, run \"make build\" and use bin/mailproof\n")
	}
	return moveRuns(cmd)
}

// runOwnSystem are the commands that start mailproof's own services, unless they get an application's file.
var runOwnSystem = []string{"bench", "chaos", "crash-table", "fuzz", "gate", "search", "up"}

// needsSource names the part of a command line that compiles the services, or returns "".
func needsSource(cmd *cobra.Command) string {
	switch {
	case cmd.Name() == "mutants" && (!isSet(cmd, "list") || isSet(cmd, "draw")):
		return "mutants"
	case isSet(cmd, "coverage"):
		return "--coverage"
	case isSet(cmd, "overlay"):
		return "--overlay"
	}
	return ""
}

// isSet reports whether the command has a flag, with another value than its default.
func isSet(cmd *cobra.Command, name string) bool {
	f := cmd.Flag(name)
	return f != nil && f.Value.String() != f.DefValue
}

// moveRuns leads the default folder of the runs into the user's cache, if it cannot be written here.
func moveRuns(cmd *cobra.Command) error {
	for _, name := range []string{"out", "logs"} {
		f := cmd.Flag(name)
		if f == nil || f.Changed || !strings.HasPrefix(f.DefValue+"/", "runs/") || canFill(f.DefValue) {
			continue
		}
		cache, err := os.UserCacheDir()
		dir := filepath.Join(cache, "mailproof", f.DefValue)
		if err != nil || !canFill(dir) {
			return usage(fmt.Errorf("neither %s nor your cache folder can be written: name another folder with --%s", f.DefValue, name))
		}
		cmd.PrintErrf("%s cannot be written here, so the files go to %s\n", f.DefValue, dir)
		if err := f.Value.Set(dir); err != nil {
			return err
		}
	}
	return nil
}

// canFill reports whether dir can be made or written. It tries, because root passes every check of
// permissions, and leaves nothing.
func canFill(dir string) bool {
	for dir != filepath.Dir(dir) {
		if _, err := os.Lstat(dir); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	probe, err := os.MkdirTemp(dir, ".mailproof-")
	return err == nil && os.Remove(probe) == nil
}
