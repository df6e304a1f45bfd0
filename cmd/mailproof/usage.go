package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// exitUsage is the exit code for a command line that cannot be run, EX_USAGE of
// sysexits.h: the customary 2 is the verdict undecided here.
const exitUsage = 64

// usageError is a mistake in the command line; nothing was started.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

// usage marks an error as a mistake in the command line; nil stays nil.
func usage(err error) error {
	if err == nil {
		return nil
	}
	return usageError{err}
}

// markUsage makes a command and its subcommands return a usageError for wrong flags and arguments.
func markUsage(c *cobra.Command) {
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return usage(suggestFlag(c, err)) })
	if fits := c.Args; fits != nil {
		c.Args = func(c *cobra.Command, args []string) error { return usage(suggestCommand(c, args, fits(c, args))) }
	}
	// cobra checks required flags later, where its error cannot be marked.
	before := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if err := c.ValidateRequiredFlags(); err != nil {
			return usage(err)
		}
		if before == nil {
			return nil
		}
		return before(c, args)
	}
	for _, sub := range c.Commands() {
		markUsage(sub)
	}
}

// writable returns an error if file cannot be written, so that a long run does not fail at its
// end. It creates the folder, but no file.
func writable(file string) error {
	dir := filepath.Dir(file)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("%s cannot be written: %w", file, err)
	}
	if info, err := os.Stat(file); err == nil {
		if info.IsDir() {
			return fmt.Errorf("%s cannot be written: it is a folder", file)
		}
		f, err := os.OpenFile(file, os.O_WRONLY, 0)
		if err != nil {
			return fmt.Errorf("%s cannot be written: %w", file, err)
		}
		return f.Close()
	}
	probe, err := os.CreateTemp(dir, ".mailproof-")
	if err != nil {
		return fmt.Errorf("%s cannot be written: %w", file, err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

func execute(ctx context.Context, root *cobra.Command, args []string) error {
	// cobra adds these commands later, so Find would take them for mistakes.
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	completing := len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
	if _, _, err := root.Find(args); err != nil && !completing {
		return usage(err)
	}
	markUsage(root)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if errors.As(err, new(usageError)) {
		return errors.Join(err, reportMistake(cmd, args, err))
	}
	return err
}
