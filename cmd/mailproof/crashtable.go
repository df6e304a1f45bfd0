//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/scenarios"
)

type crashTableFlags struct {
	points, policies, acts []string
	seed                   uint64
	out, write             string
	from                   []string
	resume, noRun          bool
	list, verbose          bool
}

func crashTableCommand(binary string) *cobra.Command {
	f := crashTableFlags{seed: 1}
	cmd := &cobra.Command{
		Use:   "crash-table",
		Short: "Kill and pause the system at every crash point, and print the table",
		Long: `Runs the scenarios crash-… with a build of the system that has crash points. At each
crash point a process is killed, or paused until its lease is over and another process has
taken over. Writes the table as Markdown.

--from RUN takes the cells of an earlier run; of several runs the last one counts. With
--resume only the cells run that are missing there or did not pass.`,
		Example: `  mailproof crash-table                                       the whole table
  mailproof crash-table --point worker.after-250              one crash point, under each policy
  mailproof crash-table --point smtp --policy at-most-once --act pause
  mailproof crash-table --from runs/latest --resume --write docs/harness/crash-table.md
  mailproof crash-table --from runs/latest --no-run           the table of a run, without running anything`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return crashTable(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.points, "point", "p", nil, "crash point (worker.after-250) or the beginning of several (worker); repeat the flag for several")
	flags.StringArrayVar(&f.policies, "policy", nil, "idempotent, at-least-once or at-most-once; repeat the flag for several")
	flags.StringArrayVar(&f.acts, "act", nil, "kill or pause; repeat the flag for several")
	flags.Uint64Var(&f.seed, "seed", f.seed, "seed of the customers and of the moments")
	flags.StringVar(&f.out, "out", "runs", "folder of all runs")
	flags.StringVar(&f.write, "write", "", "write the table into this file; default: print it")
	flags.StringArrayVar(&f.from, "from", nil, "take the cells of this run")
	flags.BoolVar(&f.resume, "resume", false, "run only cells that did not pass in --from")
	flags.BoolVar(&f.noRun, "no-run", false, "run nothing")
	flags.BoolVar(&f.list, "list", false, "list the crash points and stop")
	verboseFlag(cmd, &f.verbose)
	return cmd
}

func (f crashTableFlags) wants(policy string, p scenarios.CrashPoint, act string) bool {
	return (len(f.points) == 0 || slices.ContainsFunc(f.points, p.Fits)) &&
		(len(f.policies) == 0 || slices.Contains(f.policies, policy)) &&
		(len(f.acts) == 0 || slices.Contains(f.acts, act))
}

func (f crashTableFlags) again(binary string) string {
	return strings.Join(append([]string{binary, "crash-table"}, typed("--act", f.acts, "--point", f.points, "--policy", f.policies,
		"--from EARLIER --resume", f.resume, "--seed", f.seed)...), " ")
}

func crashTable(ctx context.Context, binary string, f crashTableFlags, out io.Writer) error {
	if f.list {
		return listCrashPoints(out)
	}
	for _, p := range f.points {
		if !slices.ContainsFunc(scenarios.CrashPoints(), func(c scenarios.CrashPoint) bool { return c.Fits(p) }) {
			return usage(fmt.Errorf("--point %s: there is no such crash point; --list names them", p))
		}
	}
	for _, policy := range f.policies {
		if err := knownPolicy(policy); err != nil {
			return usage(fmt.Errorf("--policy: %w", err))
		}
	}
	for _, act := range f.acts {
		if act != "kill" && act != "pause" {
			return usage(fmt.Errorf("--act %q is neither kill nor pause", act))
		}
	}
	if f.write != "" {
		if err := writable(f.write); err != nil {
			return usage(fmt.Errorf("--write: %w", err))
		}
	}
	table := scenarios.CrashTable{}
	for _, dir := range f.from {
		if _, err := readRun(dir); err != nil {
			return err
		}
		if err := table.Add(dir); err != nil {
			return err
		}
	}
	verdict := error(nil)
	if !f.noRun {
		dir, err := runCrashTable(ctx, binary, f, &table, out)
		var v verdictError
		if err != nil && !errors.As(err, &v) {
			return err
		}
		verdict = err
		if dir != "" {
			if err := table.Add(dir); err != nil {
				return err
			}
		}
	}
	if f.write == "" {
		_, err := io.WriteString(out, table.Markdown())
		return errors.Join(err, verdict)
	}
	if err := os.WriteFile(f.write, []byte(table.Markdown()), 0o644); err != nil {
		return fmt.Errorf("the crash table: %w", err)
	}
	fmt.Fprintf(out, "crash table: %s\n", f.write)
	if verdict == nil && f.noRun && table.Verdict() != verify.Pass {
		verdict = verdictError{table.Verdict()}
	}
	return verdict
}

// runCrashTable runs the chosen cells and returns the run's folder, "" when there
// was nothing to run.
func runCrashTable(ctx context.Context, binary string, f crashTableFlags, table *scenarios.CrashTable, out io.Writer) (dir string, err error) {
	all := scenarios.All(scenarios.Draw{CrashCell: func(policy string, p scenarios.CrashPoint, act string) bool {
		return f.wants(policy, p, act) && (!f.resume || !table.Has(policy, p, act))
	}})
	var chosen []runner.Scenario
	for _, s := range all {
		if s.OnDemand && strings.HasPrefix(s.Name, "crash-") && len(s.Variants) > 0 {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) == 0 {
		fmt.Fprintln(out, "nothing to run")
		return "", nil
	}
	run := chaosFlags{seed: f.seed, out: f.out, verbose: f.verbose, command: func(...string) string { return f.again(binary) }}
	return runScenarios(ctx, binary, run, chosen, out)
}

func listCrashPoints(out io.Writer) error {
	for _, p := range scenarios.CrashPoints() {
		if _, err := fmt.Fprintf(out, "%-36s %-9s %s\n", p.ID(), p.Process, p.Between); err != nil {
			return fmt.Errorf("print: %w", err)
		}
	}
	return nil
}
