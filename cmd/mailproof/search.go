//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/harness/evidence"
	"mailproof/harness/infra/provider"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/duration"
	"mailproof/internal/visible"
	"mailproof/scenarios/search"
)

// schedulesAtOnce is how many schedules run in parallel. A run mostly waits, and needs 0.6 cores on average.
func schedulesAtOnce() int { return min(3, max(1, int(runner.MachineCores()/0.59))) }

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
			if len(args) > 0 && apptest.IsJob() {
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
func (f searchFlags) search(ctx context.Context, binary string, on runner.Launcher, dir string, coverage search.Coverage, show *progress) (*summary.Search, error) {
	began := time.Now()
	s := search.New(on)
	s.Monolith = f.target == monolith
	s.EveryGroup = f.groups
	s.AlsoMonolith = f.alsoMonolith
	s.Dir, s.Seed, s.Parallel, s.Coverage, s.CoverageFile = dir, f.seed, schedulesAtOnce(), coverage, f.coverageFile()
	var last atomic.Pointer[search.Progress]
	last.Store(&search.Progress{})
	s.Progress = func(p search.Progress) {
		if p.Last != last.Swap(&p).Last {
			show.detail("undecided %s", visible.Text(p.Last))
		}
		show.detail("%d schedules, %d emails, %d faults; %d of %d moments visited", p.Schedules, p.Emails, p.Faults, p.Visited, p.Of)
	}
	show.changingStep(func() string { return searching(*last.Load(), f.length-time.Since(began)) })
	found, err := s.Run(ctx, f.length)
	result := s.Report()
	switch {
	case found != nil:
		show.line("%s fails on %s: %s", found.Check(), search.Target(found.Schedule), found.Schedule)
		var shrinking error
		result.Story, shrinking = f.story(ctx, s, found, show)
		result.Command, err = f.scheduleCommand(binary, filepath.Join(dir, "found", search.FileName)), errors.Join(err, shrinking)
	case ctx.Err() != nil:
		result.Verdict, result.Reason, result.Left = verify.Worse(result.Verdict, verify.Undecided), "it was interrupted", true
	case err != nil:
		result.Verdict, result.Reason = verify.HarnessError, err.Error()
	}
	result.Seconds = time.Since(began).Seconds()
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

// searching is the step of a search. Schedules that have begun run on after its time.
func searching(p search.Progress, left time.Duration) string {
	text := fmt.Sprintf("searching: %d schedules done, %d emails, %d faults; ", p.Schedules, p.Emails, p.Faults)
	if p.GroupsLeft > 0 {
		return text + fmt.Sprintf("groups of faults left: %d", p.GroupsLeft)
	}
	if left < time.Second {
		return text + "waiting for the last schedules"
	}
	return text + "new ones start for another " + minutes(left)
}

// searchedServices are those that the groups start besides the services of the scenarios.
func (f chaosFlags) searchedServices() []string {
	if f.searchGroups {
		return servicesOf(monolith)
	}
	return nil
}

// searchAfter returns what "chaos --search" does after the scenarios, whatever their verdict is.
func (f chaosFlags) searchAfter(binary string) afterScenarios {
	return func(ctx context.Context, on runner.Launcher, runDir string, sum *summary.Run, show *progress) error {
		if !sum.Search.Left { // a resumed run has it
			return nil
		}
		s := searchFlags{
			length: f.search, groups: f.searchGroups, shrink: shrinkFor, seed: f.seed, out: filepath.Join(filepath.Dir(runDir), "search"),
			target: pipeline, overlay: f.overlay, env: f.env, keepsLate: true,
		}
		if on.Versions().RabbitMQ == "" {
			s.target = monolith
		}
		s.alsoMonolith = s.groups && s.target == pipeline
		coverage, loading := search.LoadCoverage(s.coverageFile())
		dir, making := s.folder()
		err := errors.Join(loading, making)
		if err != nil {
			sum.Search = &summary.Search{Verdict: verify.HarnessError, Reason: err.Error()}
		} else {
			show.line("search for %s, folder %s", s.extent(), dir)
			sum.Search, err = s.search(ctx, binary, on, dir, coverage, show)
			sum.Search.Dir = filepath.Join("..", "search", filepath.Base(dir))
		}
		sum.Verdict, sum.Seconds = sum.Search.Verdict, sum.Seconds+sum.Search.Seconds
		for _, sc := range sum.Scenarios {
			sum.Verdict = verify.Worse(sum.Verdict, sc.Verdict)
		}
		return err
	}
}

// shrink makes the schedule smaller, saves it in the folder "found", and returns its timeline.
func shrink(ctx context.Context, s *search.Search, found *search.Found, limit time.Duration, say func(string)) (string, error) {
	dir := filepath.Join(s.Dir, "found")
	_, first := found.Save(dir) // what follows takes minutes, and may be interrupted
	found, shrinking := s.Shrink(ctx, found, limit, say)
	timeline, last := found.Save(dir)
	return visible.Text(timeline), errors.Join(first, shrinking, last)
}
