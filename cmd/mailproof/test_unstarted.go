//go:build linux

package main

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"mailproof/apptest/learn"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// fileError is a mistake in the application's file or its baseline, and not in the command line.
type fileError struct{ error }

func (e fileError) Unwrap() error { return e.error }

// reportUnstarted makes a test that ended with err before its first result the latest run, so that CI shows no older one.
func reportUnstarted(dir string, res result.Application, err error) error {
	res.Error = strings.TrimSpace(err.Error())
	res.Version = version()
	switch {
	case errors.Is(err, errInterrupted):
		res.Verdict, res.Summary = verify.Undecided, "The test was interrupted before its first result."
	case errors.Is(err, learn.ErrNotTestable):
		res.Verdict, res.Summary = verify.Invalid, "The application does not work without a fault, so nothing was tested."
	case errors.As(err, new(usageError)):
		res.Verdict, res.Summary = verify.Invalid, "The command line or a file has a mistake, so nothing was tested."
	default:
		res.Verdict, res.Summary = verify.HarnessError, "The test could not start."
	}
	res.Faults = []result.Fault{}
	return saveReport(dir, res)
}

// reportMistake is [reportUnstarted] for the usage error of a command line, which cobra may have
// refused. A typing mistake leaves no folder, unless there is an older result to replace.
func reportMistake(cmd *cobra.Command, args []string, mistake error) error {
	if cmd.Name() != "test" {
		return nil
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError) // cobra stops at the first mistake, perhaps before --out
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	out := flags.String("out", cmd.Flag("out").Value.String(), "")
	_ = flags.Parse(args) // mistake says it
	if _, err := os.Lstat(filepath.Join(*out, "latest")); err != nil && !errors.As(mistake, new(fileError)) {
		return nil
	}
	seed, _ := cmd.Flags().GetUint64("seed") // the command has it
	dir, err := newRunDir(*out, seed)
	if err != nil {
		return err
	}
	words := []string{cmd.Root().Name()}
	for _, arg := range args {
		words = append(words, shellWord(arg))
	}
	return reportUnstarted(dir, result.Application{File: cmp.Or(cmd.Flags().Arg(0), "mailproof.yaml"), Seed: seed, Command: strings.Join(words, " ")}, mistake)
}
