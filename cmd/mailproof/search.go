package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
	"mailproof/scenarios"
	"mailproof/scenarios/search"
)

// schedulesAtOnce schedules run in parallel, because a run mostly waits.
const schedulesAtOnce = 3

type searchFlags struct {
	length, shrink time.Duration
	seed           uint64
	schedule, out  string
	target         string
}

func searchCommand(binary string) *cobra.Command {
	var f searchFlags
	cmd := &cobra.Command{
		Use:   "search",
		Short: "Look for failures that no scenario describes",
		Long: `Draws schedules: customers who book, cancel and reopen, faults that overlap, and
marketing. It runs them on real infrastructure and evaluates each by the checks of all scenarios. It
prefers faults at moments that no earlier search has visited.

A schedule that fails is made smaller: with fewer faults and customers, as long as the same check fails.
The result is a schedule.json and the command that repeats it.`,
		Example: `  mailproof search                                 ten minutes
  mailproof search --for 2h --seed 7
  mailproof search --target monolith
  mailproof search --schedule runs/search/latest/found/schedule.json
                                                   run one schedule again`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.target != "pipeline" && f.target != "monolith" {
				return usage(fmt.Errorf("--target %q is none of pipeline, monolith", f.target))
			}
			return runSearch(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&f.length, "for", 10*time.Minute, "how long to search")
	flags.DurationVar(&f.shrink, "shrink", 5*time.Minute, "how long to make a schedule smaller that fails")
	seedFlag(cmd, &f.seed, "seed of the first schedule (default: a new one)")
	flags.StringVar(&f.schedule, "schedule", "", "run the schedule in this file once, and evaluate it")
	flags.StringVar(&f.target, "target", "pipeline", "pipeline, or monolith: monolithd, which needs Postgres alone")
	flags.StringVar(&f.out, "out", filepath.Join("runs", "search"), "folder of all searches")
	return cmd
}

func runSearch(ctx context.Context, binary string, f searchFlags, out io.Writer) (err error) {
	if f.schedule != "" {
		schedule, err := scenarios.LoadSchedule(f.schedule)
		if err != nil {
			return usage(err)
		}
		scenario, err := schedule.Scenario("schedule")
		if err != nil {
			return usage(err)
		}
		run := chaosFlags{seed: schedule.Seed, out: "runs", command: func(...string) string { return binary + " search --schedule " + f.schedule }}
		_, err = runScenarios(ctx, binary, run, []scenarios.Scenario{scenario}, out)
		return err
	}
	monolith := f.target == "monolith"
	visited := filepath.Join(f.out, "coverage-"+f.target+".json")
	coverage, err := search.LoadCoverage(visited)
	if err != nil {
		return err
	}
	dir, err := newRunDir(f.out, f.seed)
	if err != nil {
		return err
	}
	if err := linkLatest(dir); err != nil {
		return err
	}
	show := newProgress(out, nil)
	show.line("seed %d, %s, folder %s", f.seed, f.length, dir)
	infra, err := scenarios.StartInfra(ctx, scenarios.InfraConfig{LogDir: filepath.Join(dir, "nodes"), Progress: show.Server, Monolith: monolith})
	if err != nil {
		show.end()
		return err
	}
	defer func() { err = errors.Join(err, stopInfra(ctx, infra)) }()
	var last search.Progress
	s := search.New(infra)
	s.Monolith = monolith
	s.Dir, s.Seed, s.Parallel, s.Coverage, s.CoverageFile = dir, f.seed, schedulesAtOnce, coverage, visited
	s.Progress = func(p search.Progress) {
		if p.Last != last.Last {
			show.line("undecided %s", visible.Text(p.Last))
		}
		last = p
		show.line("%d schedules, %d emails, %d faults; %d of %d moments visited", p.Schedules, p.Emails, p.Faults, p.Visited, p.Of)
	}
	found, err := s.Run(ctx, f.length)
	var timeline string
	if found != nil {
		show.line("%s fails: %s", found.Check(), found.Schedule)
		var shrinking error
		timeline, shrinking = shrink(ctx, s, found, f.shrink, func(text string) { show.line("%s", text) })
		err = errors.Join(err, shrinking)
	}
	show.end()
	fmt.Fprintf(out, "\n%s\n", coverage.Table(monolith))
	fmt.Fprintf(out, "%d schedules with %d emails and %d faults; in %d a fault met no email, %d could not be decided for another reason\n",
		last.Schedules, last.Emails, last.Faults, last.Idle, last.Undecided)
	if found != nil {
		fmt.Fprintf(out, "%srun it again: %s search --schedule %s\n", timeline, binary, filepath.Join(dir, "found", search.FileName))
	}
	switch {
	case err != nil || ctx.Err() != nil:
		return errors.Join(err, context.Cause(ctx))
	case found != nil:
		return verdictError{verify.Fail}
	case last.Verdict() != verify.Pass:
		return verdictError{last.Verdict()}
	}
	fmt.Fprintln(out, "PASS")
	return nil
}

// shrink makes the schedule smaller, saves it in the folder "found", and returns its timeline.
func shrink(ctx context.Context, s *search.Search, found *search.Found, limit time.Duration, say func(string)) (string, error) {
	dir := filepath.Join(s.Dir, "found")
	_, first := found.Save(dir) // what follows takes minutes, and may be interrupted
	found, shrinking := s.Shrink(ctx, found, limit, say)
	timeline, last := found.Save(dir)
	return visible.Text(timeline), errors.Join(first, shrinking, last)
}
