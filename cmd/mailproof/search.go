//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"mailproof/apptest/parallel"
	"mailproof/harness/evidence"
	"mailproof/harness/infra/provider"
	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/duration"
	"mailproof/internal/visible"
	"mailproof/scenarios/search"
)

// paysForLightServers reports whether a second set of servers leaves the machine room for several runs at a time.
func paysForLightServers(capacity queue.Capacity) bool { return capacity.Jobs >= 4 }

// shrinkFor is the default of --shrink.
const shrinkFor = 5 * time.Minute

const shrinkingStep = "shrinking the schedule that fails"

type searchFlags struct {
	length, shrink time.Duration
	seed           uint64
	schedule, out  string
	target         string
	overlay        string
	env            []string
	coverage       bool
	groups         bool
	alsoMonolith   bool // some groups run on monolithd too
	verbose        bool
	shrinkSchedule bool      // --shrink was given
	keepsLate      bool      // a schedule that only misses a time limit is not shrunk
	test           testFlags // for an application
}

func searchCommand(binary string) *cobra.Command {
	var f searchFlags
	cmd := &cobra.Command{
		Use:   "search [mailproof.yaml]",
		Short: "Look for failures that no scenario describes",
		Long: `With a file, it searches your application, which runs as in "mailproof test" and has the same checks.
Each order meets two or three faults that overlap: at the mail server, kills, steps, services and
cancellations. docs/test/search-for-failures.md explains it.

Without a file, it searches the notification system. It generates random schedules: customers who book, cancel
and reopen, faults that overlap, and marketing. It runs them on real infrastructure and evaluates each
by the checks of all scenarios. It prefers faults at moments that no earlier search has visited.

A schedule that fails is shrunk to fewer faults and customers, as long as the same check fails.
The result is a schedule.json and the command that repeats it. The report, runs/search/latest/index.html,
shows which faults were tried, and at which moments.

With --coverage it also counts which statements of the services run, in killed processes too. It
prints their share, and lists the branches that no schedule ran in not-run.txt, next to the report.`,
		Example: `  mailproof search mailproof.yaml --for 10m        your application
  mailproof search                                 ten minutes
  mailproof search --for 2h --seed 7
  mailproof search --groups                        each group of faults once, as in "make chaos"
  mailproof search --target monolith
  mailproof search --coverage                      both targets, and the code that they did not run
  mailproof search --schedule runs/search/latest/found/schedule.json
                                                   run one schedule again
  mailproof search --schedule runs/latest/marketing-flood-at-most-once/schedule.json --shrink 20m
                                                   run it again, and shrink it if it fails`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := misplacedFlag(cmd, len(args) > 0); err != nil {
				return usage(err)
			}
			f.shrinkSchedule = cmd.Flags().Changed("shrink")
			if len(args) > 0 && parallel.IsJob() {
				f.test.serve(cmd.Context(), binary, args[0])
				return nil
			}
			if len(args) > 0 {
				return f.searchApplication(cmd.Context(), binary, args[0], cmd.OutOrStdout())
			}
			if f.coverage && !cmd.Flags().Changed("target") {
				f.target = both
			}
			f.alsoMonolith = f.groups && f.target == pipeline && !cmd.Flags().Changed("target")
			if f.groups && !cmd.Flags().Changed("for") {
				f.length = 0
			}
			if err := f.validate(); err != nil {
				return usage(err)
			}
			if f.schedule != "" {
				if !cmd.Flags().Changed("out") {
					f.out = filepath.Dir(f.out) // beside the runs of chaos
				}
				return runSchedule(cmd, binary, f, provider.Auto)
			}
			return runSearch(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	f.length = 10 * time.Minute
	flags.Var((*duration.Flag)(&f.length), "for", "how long to search")
	flags.BoolVar(&f.groups, "groups", false, "run each group of faults once, however long that takes; without --target, some also on monolithd; with --for, go on until that time is over")
	f.shrink = shrinkFor
	flags.Var((*duration.Flag)(&f.shrink), "shrink", "how long to shrink a schedule that fails")
	seedFlag(cmd, &f.seed, "seed of the first schedule (default: a new one)")
	flags.StringVar(&f.schedule, "schedule", "", "run the schedule in this file once, and evaluate it; with --shrink, also shrink it if it fails")
	systemFlags(cmd, &f.overlay, &f.env)
	f.test.runFlags(cmd)
	flags.StringVar(&f.target, "target", pipeline, "pipeline; monolith: monolithd, which needs Postgres alone; or both: monolithd gets a fifth of the time")
	flags.BoolVar(&f.coverage, "coverage", false, "list the code of the services that no schedule ran; makes both the default of --target")
	flags.StringVar(&f.out, "out", filepath.Join("runs", "search"), "folder of all searches")
	verboseFlag(cmd, &f.verbose)
	return cmd
}

// The values of --target.
const (
	pipeline = "pipeline"
	monolith = "monolith"
	both     = "both"
)

func validTarget(target string) error {
	if target != pipeline && target != monolith && target != both {
		return fmt.Errorf("--target %q is none of pipeline, monolith, both", target)
	}
	return nil
}

func (f searchFlags) validate() error {
	switch {
	case f.coverage && f.overlay != "":
		return errors.New("--coverage measures the source as it is, not a mutant: leave out --overlay")
	case f.coverage && f.schedule != "":
		return errors.New("--coverage measures a search: leave out --schedule")
	case f.groups && f.schedule != "":
		return errors.New("--groups draws its own schedules: leave out --schedule")
	}
	return errors.Join(validTarget(f.target), chaosFlags{provider: provider.Auto, overlay: f.overlay, env: f.env}.validate())
}

// scheduleCommand runs a schedule on the same system.
func (f searchFlags) scheduleCommand(binary, schedule string) string {
	return strings.Join(append([]string{binary, "search"}, typed("--schedule", shellWord(schedule), "--overlay", f.overlay, "--env", f.env)...), " ")
}

// runSearch is a run without scenarios.
func runSearch(ctx context.Context, binary string, f searchFlags, out io.Writer) (err error) {
	began := evidence.Now()
	parts, err := f.parts()
	if err != nil {
		return err
	}
	dir, err := f.folder()
	if err != nil {
		return err
	}
	show := newProgress(out, nil).watch(ctx, f.verbose)
	defer show.end()
	services := servicesOf(f.target)
	target := f.target
	if f.alsoMonolith {
		services = servicesOf(both)
		target = "" // the command that repeats the search names none
	}
	show.warn(envWarnings(f.env, services))
	show.line("seed %d, %s, folder %s", f.seed, f.extent(), dir)
	cfg := runner.InfraConfig{LogDir: filepath.Join(dir, "nodes"), Progress: show.Server, Monolith: f.target == monolith, Overlay: f.overlay, Env: f.env}
	cfg.NoJoinDelay = true // each schedule starts the system anew
	cfg.LightServers = f.groups && paysForLightServers(queue.ThisMachine())
	var code *countedCode
	if f.coverage {
		show.step("adding counters to the source")
		if code, err = countCode(ctx, f.target, &cfg); err != nil {
			return err
		}
		defer code.remove()
	}
	show.changingStep(show.starting)
	infra, err := runner.StartInfra(ctx, cfg)
	if err != nil {
		return err
	}
	result, err := parts[0].search(ctx, binary, infra, dir, parts[0].visited, show)
	if len(parts) > 1 && err == nil && result.Verdict != verify.Fail {
		var next *summary.Search
		next, err = parts[1].search(ctx, binary, infra, filepath.Join(dir, monolith), parts[1].visited, show)
		result.Add(next, monolith)
	}
	if code != nil {
		err = errors.Join(err, code.save(dir, result))
	}
	again := typed("--groups", f.groups, "--for", f.length.String(), "--target", target, "--coverage", f.coverage, "--overlay", f.overlay, "--env", f.env, "--seed", f.seed)
	sum := summary.Run{
		Program: version(), Format: summary.Format, Verdict: result.Verdict, Search: result, Seed: f.seed, RunID: filepath.Base(dir), Versions: infra.Versions(),
		Seconds: time.Duration(evidence.Now() - began).Seconds(), Command: binary + " search " + strings.Join(again, " "),
	}
	_ = save(dir, sum) // a second Ctrl-C may come while the servers stop; report says what went wrong
	err = errors.Join(err, show.stopServers(ctx, infra))
	return errors.Join(report(out, chaosFlags{verbose: f.verbose}, binary, dir, sum), err)
}

// extent says how much is searched.
func (f searchFlags) extent() string {
	switch {
	case !f.groups:
		return f.length.String()
	case f.length == 0:
		return "each group of faults"
	}
	return "each group of faults, and at least " + f.length.String()
}

// searchPart is the search of one target.
type searchPart struct {
	searchFlags
	visited search.Coverage // by earlier searches
}

// parts divides the time between the targets.
func (f searchFlags) parts() (parts []searchPart, err error) {
	parts = []searchPart{{searchFlags: f}}
	if f.target == both {
		parts = append(parts, parts[0])
		parts[0].target, parts[0].length = pipeline, f.length-f.length/5
		parts[1].target, parts[1].length = monolith, f.length/5
	}
	for i := range parts {
		if parts[i].visited, err = search.LoadCoverage(parts[i].coverageFile()); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

func (f searchFlags) coverageFile() string { return filepath.Join(f.out, "coverage-"+f.target+".json") }

// folder makes the folder of a search.
func (f searchFlags) folder() (string, error) {
	dir, err := newRunDir(f.out, f.seed)
	if err != nil {
		return "", err
	}
	return dir, linkLatest(dir)
}

// search searches on servers that run already. The result is whole also after an error.
func (f searchFlags) search(ctx context.Context, binary string, on *runner.InfraLauncher, dir string, coverage search.Coverage, show *progress) (*summary.Search, error) {
	s := f.newSearch(on, dir, coverage, show)
	show.follow(s.Queue)
	return f.conclude(ctx, binary, s, f.run(ctx, s, show), show)
}

func (f searchFlags) newSearch(on *runner.InfraLauncher, dir string, coverage search.Coverage, show *progress) *search.Search {
	s := search.New(on)
	s.Monolith = f.target == monolith
	s.EveryGroup = f.groups
	s.AlsoMonolith = f.alsoMonolith
	s.Dir = dir
	s.Seed = f.seed
	s.Coverage = coverage
	s.CoverageFile = f.coverageFile()
	s.Progress = show.Search
	return s
}

// searchEnd is how [search.Search.Run] has ended.
type searchEnd struct {
	found *search.Found
	err   error
	// wasInterrupted is false if an interrupt came only after the end.
	wasInterrupted bool
	took           time.Duration
}

func (f searchFlags) run(ctx context.Context, s *search.Search, show *progress) searchEnd {
	began := time.Now()
	show.searchUntil(began.Add(f.length))
	found, err := s.Run(ctx, f.length)
	if found != nil {
		show.line("%s fails on %s: %s", found.Check(), search.Target(found.Schedule), found.Schedule)
	}
	return searchEnd{found: found, err: err, wasInterrupted: ctx.Err() != nil, took: time.Since(began)}
}

// conclude shrinks the schedule that fails, for which it needs the servers alone.
func (f searchFlags) conclude(ctx context.Context, binary string, s *search.Search, end searchEnd, show *progress) (*summary.Search, error) {
	began := time.Now()
	result := s.Report()
	err := end.err
	switch {
	case end.found != nil:
		var shrinking error
		result.Story, shrinking = f.story(ctx, s, end.found, show)
		result.Command = f.scheduleCommand(binary, filepath.Join(s.Dir, "found", search.FileName))
		err = errors.Join(err, shrinking)
	case end.wasInterrupted:
		result.Verdict, result.Reason, result.Left = verify.Worse(result.Verdict, verify.Undecided), "it was interrupted", true
	case err != nil:
		result.Verdict, result.Reason = verify.HarnessError, err.Error()
	}
	result.Seconds = (end.took + time.Since(began)).Seconds()
	return &result, errors.Join(err, context.Cause(ctx))
}

// story saves the schedule that fails, shrunk unless the flags keep it, and returns what happened in it.
func (f searchFlags) story(ctx context.Context, s *search.Search, found *search.Found, show *progress) (string, error) {
	if f.keepsLate && found.Result.Findings[0].Limit {
		show.line("its finding depends on timing, so it is not shrunk: less load tends to cure that")
		story, err := found.Save(filepath.Join(s.Dir, "found"))
		return visible.Text(story), err
	}
	show.step(shrinkingStep)
	return shrink(ctx, s, found, f.shrink, func(text string) { show.line("%s", text) })
}

// shrink makes the schedule smaller, saves it in the folder "found", and returns its timeline.
func shrink(ctx context.Context, s *search.Search, found *search.Found, limit time.Duration, say func(string)) (string, error) {
	dir := filepath.Join(s.Dir, "found")
	_, first := found.Save(dir) // what follows takes minutes, and may be interrupted
	found, shrinking := s.Shrink(ctx, found, limit, say)
	timeline, last := found.Save(dir)
	return visible.Text(timeline), errors.Join(first, shrinking, last)
}
