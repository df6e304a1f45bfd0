package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check RUN",
		Short: "Evaluate a finished run again from its saved evidence",
		Long: `Reads the evidence in a run's folder, evaluates it, and writes the reports again. If the
run was a gate, its criteria are decided again. It starts nothing.`,
		Example: "  mailproof check runs/latest",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("check: name one folder of a run, such as runs/latest")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			sum, err := scenarios.EvaluateAgain(args[0])
			if err != nil {
				return err
			}
			if err := unlessReadOnly(cmd.OutOrStdout(), reports.Write(args[0], sum)); err != nil {
				return err
			}
			if sum.Gate != nil {
				return decision(cmd.OutOrStdout(), args[0], sum)
			}
			printSummary(cmd.OutOrStdout(), args[0], sum)
			if sum.Verdict == verify.Pass || sum.Verdict == verify.SkippedRun {
				return nil
			}
			fmt.Fprintf(cmd.OutOrStdout(), "run it again: %s\n", sum.Command)
			return verdictError{sum.Verdict}
		},
	}
}

// unlessReadOnly prints the error of a read-only folder and returns nil. So evidence can be
// evaluated in another user's folder or in a CI archive.
func unlessReadOnly(out io.Writer, err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		fmt.Fprintf(out, "the files in the folder stay as they were: %v\n", err)
		return nil
	}
	return err
}
