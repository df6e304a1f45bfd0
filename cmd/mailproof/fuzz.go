//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"mailproof/harness/runner"
	"mailproof/internal/duration"
	"mailproof/scenarios"
)

func fuzzCommand(binary string) *cobra.Command {
	var f chaosFlags
	length := 3 * time.Minute
	cmd := &cobra.Command{
		Use:   "fuzz",
		Short: "Send random input to every interface, alongside ordinary customers",
		Long: `Runs the scenario random-input for as long as you like: random requests, webhooks, events,
messages and replies of the mail server, to the services of this run on 127.0.0.1 only. Meanwhile
customers book as usual. Each of them must get the email on time, and the services must not need more
and more memory, goroutines or files.`,
		Example: `  mailproof fuzz                       three minutes
  mailproof fuzz --for 1h --seed 7     an hour, with the same input as every run of this seed`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if length < 10*time.Second {
				return usage(errors.New("--for must be 10s or longer"))
			}
			f.command = func(...string) string { return fmt.Sprintf("%s fuzz --for %s --seed %d", binary, length, f.seed) }
			_, err := runScenarios(cmd.Context(), binary, f, []runner.Scenario{scenarios.RandomInput(length)}, cmd.OutOrStdout())
			return err
		},
	}
	cmd.Flags().Var((*duration.Flag)(&length), "for", "how long random input is made")
	seedFlag(cmd, &f.seed, "seed of the input and the customers (default: a new one)")
	cmd.Flags().StringVar(&f.out, "out", "runs", "folder of all runs")
	verboseFlag(cmd, &f.verbose)
	return cmd
}
