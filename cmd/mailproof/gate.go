//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/harness/infra/provider"
	"mailproof/harness/summary"
	"mailproof/reports"
	"mailproof/scenarios"
)

type gateFlags struct {
	seed     uint64
	out      string
	only     []string
	short    bool
	provider string
	env      []string
	verbose  bool
}

func gateCommand(binary string) *cobra.Command {
	var f gateFlags
	cmd := &cobra.Command{
		Use:   "gate",
		Short: "Decide the acceptance criteria and the combined test, one line each",
		Long: `Runs the scenarios that decide the acceptance criteria AC1 to AC8 on real
infrastructure, each once, and prints one line per criterion: verdict, figure, and where
the evidence is. The line COMBINED has the whole promise at once: with default settings,
50,000 marketing emails are sent while workers are killed, replies are lost and cancellations
arrive before their confirmation, under at-most-once and under idempotent-http. The line
FAULTS has the failure scenarios cancel-races, malformed-events, expired-lease and
queue-leader-lost.

AC4 and AC8 need the real retry delays of 10 s, 1 min and 5 min. That scenario runs in
parallel with others. docs/harness/gate.md says how long a gate takes.

The reports are those of "mailproof chaos", with the criteria first; junit.xml has a case
for each. If $GITHUB_STEP_SUMMARY is set, the criteria are appended to that file too.
"mailproof check RUN" decides again from the evidence.

Exit codes: 0 pass or skipped, 1 fail, 2 undecided or interrupted, 3 invalid, 4 harness
error, 64 an invalid command line. The worst criterion decides: fail, then harness
error, undecided, invalid. If the infrastructure does not start, or at Ctrl-C, the files
say for each criterion why it was not evaluated. If criteria are invalid only because the
machine was busy, a line that begins with "machine busy:" names them, and so does
gate.busy in summary.json.`,
		Example: `  mailproof gate                    all of them
  mailproof gate --seed 7           the same workload and faults again
  mailproof gate --only AC5,AC7     some of them
  mailproof gate --only COMBINED    the combined test alone
  mailproof gate --short            shortened delays; AC4 and AC8 are skipped
  mailproof check runs/gate/latest  decide again from the evidence`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("only") && len(f.only) == 0 {
				// An empty variable in a CI job must not select all criteria.
				return usage(errors.New("--only names no criterion; leave out the flag to decide all"))
			}
			return gate(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	seedFlag(cmd, &f.seed, "rebuild workload and faults of an earlier run (default: a new one)")
	flags.StringVar(&f.out, "out", filepath.Join("runs", "gate"), "folder of the gate's runs")
	flags.StringSliceVar(&f.only, "only", nil, "criteria to decide, such as AC5,AC7 (default: all)")
	flags.BoolVar(&f.short, "short", false, "shortened retry delays: AC4 and AC8 are then skipped")
	providerFlag(cmd, &f.provider)
	envFlag(cmd, &f.env)
	verboseFlag(cmd, &f.verbose)
	return cmd
}

func (f gateFlags) again(binary string, ids ...string) string {
	if len(ids) == 0 {
		ids = f.only
	}
	if f.provider == provider.Auto {
		f.provider = ""
	}
	flags := typed("--only", strings.Join(ids, ","), "--short", f.short, "--provider", f.provider, "--env", f.env, "--seed", f.seed)
	return strings.Join(append([]string{binary, "gate"}, flags...), " ")
}

func gate(ctx context.Context, binary string, f gateFlags, out io.Writer) error {
	criteria, err := scenarios.ChooseCriteria(scenarios.Criteria(), f.only)
	if err != nil {
		return usage(err)
	}
	f.only = idsOf(criteria, len(f.only) > 0)
	chosen := scenarios.GateScenarios(scenarios.All(scenarios.Draw{RealDelays: !f.short}), criteria)
	run := chaosFlags{seed: f.seed, out: f.out, realDelays: !f.short, provider: f.provider, env: f.env, verbose: f.verbose}
	if err := run.validate(); err != nil {
		return usage(err)
	}
	run.warnings = ignoredEnv(f.env, chosen)
	chaosAgain := run
	run.command = func(variants ...string) string {
		if len(variants) == 0 {
			return f.again(binary)
		}
		return chaosAgain.again(binary, variants...)
	}
	run.decide = func(sum *summary.Run) {
		g := scenarios.DecideGate(*sum, criteria, func(id string) string { return f.again(binary, id) })
		g.Only, sum.Gate = f.only, &g
	}
	_, err = runChosen(ctx, binary, run, chosen, out, func(dir string, sum summary.Run) error { return settleGate(out, dir, sum) })
	return err
}

// idsOf names the criteria as they are written; none when all were asked for.
func idsOf(criteria []scenarios.Criterion, narrowed bool) []string {
	if !narrowed {
		return nil
	}
	ids := make([]string, len(criteria))
	for i, c := range criteria {
		ids[i] = c.ID
	}
	return ids
}

// settleGate writes the reports of a gate and says what was decided.
func settleGate(out io.Writer, dir string, sum summary.Run) error {
	if err := save(dir, sum); err != nil {
		return err
	}
	latest := filepath.Join(filepath.Dir(dir), "latest")
	return errors.Join(reports.AppendJobSummary(sum), decision(out, latest, sum, reportLine(latest)))
}

// decision prints the gate's lines. The last line of one that is not green is
// the command that runs the red criteria again.
func decision(out io.Writer, dir string, sum summary.Run, files string) error {
	g := *sum.Gate
	t := terminal(out)
	fmt.Fprint(out, "\n", t.causes(sum), t.assertions(sum))
	reports.GateLines(out, dir, g, t.colours)
	if note := reports.UserTemplatesNote(sum); len(note) > 0 {
		fmt.Fprintf(out, "\n%s\n", t.fit(strings.Join(note, " ")))
	}
	only := ""
	if len(g.Only) > 0 {
		only = ", the others were not decided"
	}
	fmt.Fprintf(out, "\n%s  %d of %d criteria passed%s; %s\n%s\n",
		t.paint(g.Verdict), g.Passed(), len(g.Criteria), only, circumstances(sum), files)
	red := g.Red()
	if len(red) == 0 {
		return nil
	}
	ids := make([]string, len(red))
	for i, c := range red {
		ids[i] = c.ID
	}
	if len(g.Busy) > 0 {
		fmt.Fprintf(out, "machine busy: %s could not be decided while the CPU was taken; run them on a quiet machine\n", strings.Join(g.Busy, ","))
	}
	fmt.Fprintf(out, "run the failed criteria again: %s\n", onlyThese(red[0], ids))
	return verdictError{g.Verdict}
}

// onlyThese is a criterion's command for several of them.
func onlyThese(c summary.Criterion, ids []string) string {
	return strings.Replace(c.Command, "--only "+c.ID, "--only "+strings.Join(ids, ","), 1)
}
