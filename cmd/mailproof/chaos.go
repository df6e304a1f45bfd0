//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/provider"
	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/duration"
	"mailproof/reports"
	"mailproof/scenarios"
)

type chaosFlags struct {
	scenarios  []string
	schedule   string
	target     string
	all        bool
	quick      bool
	resume     string
	seed       uint64
	list       bool
	realDelays bool
	out        string
	disabled   []string
	noTraffic  bool
	provider   string
	overlay    string
	env        []string
	search     time.Duration
	verbose    bool
	// searchGroups adds a search of each group of faults.
	searchGroups bool
	// simulationProgram is that of "make chaos", and simulation what it has found.
	simulationProgram string
	simulation        *simulation
	// warnings name what the run ignores.
	warnings []string
	// decide completes the summary before it is saved for the last time. May be nil.
	decide func(*summary.Run)
	// then runs after the scenarios, on the same servers. May be nil.
	then afterScenarios
	// command that runs it again, or some variants of it; nil: the chaos command.
	command func(variants ...string) string
}

// afterScenarios may add to the summary of the run in dir.
type afterScenarios func(ctx context.Context, on *runner.InfraLauncher, dir string, sum *summary.Run, show *progress) error

func chaosCommand(binary string) *cobra.Command {
	var f chaosFlags
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Run the failure scenarios on real infrastructure",
		Long: `Starts Postgres, three RabbitMQ nodes and Kafka, runs each scenario with a mail
server that fails on purpose, saves the evidence, and evaluates it. The report is
runs/latest/index.html.

Without --scenario it runs the most important scenarios, and first the ordered experiment: 50,000
marketing emails beside tickets, with kills, lost replies and reordered cancellations; kills and lost
replies against an idempotent API; cancellation races; and duplicate events. --quick runs only that.
--all runs all except random-input ("mailproof fuzz") and the crash table ("mailproof crash-table").
A scenario runs once under each of its policies: these are its variants. Several variants
run in parallel. One that has no verdict in a parallel run, for example because it missed a
time limit, runs again alone. --search and --search-groups add a search on the same servers.
--resume continues an interrupted run: it keeps the finished variants and runs the others
with the same seed.`,
		Example: `  mailproof chaos                               the most important scenarios
  mailproof chaos --quick                       the ordered experiment alone
  mailproof chaos --search-groups               the scenarios and each group of faults: as in "make chaos"
  mailproof chaos --search 2m                   the scenarios, then a search of two minutes
  mailproof chaos --all                         all but random-input and the crash table
  mailproof chaos --resume runs/latest          resume an interrupted run
  mailproof chaos --scenario kill-mid-send      one scenario, under each of its policies
  mailproof chaos --scenario kill-mid-send/at-most-once --seed 7
                                                one variant, with the same workload and faults
  mailproof chaos --scenario ac5                the scenario that decides an acceptance criterion
  mailproof chaos --schedule examples/schedules/whole-flood.jsonc
                                                a scenario of your own
  mailproof chaos --target monolith             one program and one database: monolithd
  mailproof chaos --provider containers         the infrastructure in containers of a Docker engine
  mailproof chaos --list                        list the scenarios

Tests of the harness itself. Each must end as invalid:
  mailproof chaos --scenario lost-reply --disable-fault lose-250
  mailproof chaos --scenario lost-reply --no-traffic`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.resume != "" {
				return resume(cmd, binary, &f)
			}
			if f.list {
				return listScenarios(cmd.OutOrStdout(), scenarios.All(scenarios.Draw{RealDelays: f.realDelays}))
			}
			if f.quick && cmd.Flags().Changed("schedule") {
				return usage(errors.New("--quick runs the ordered experiment; leave out --schedule"))
			}
			if cmd.Flags().Changed("schedule") {
				return f.runSchedule(cmd, binary)
			}
			if len(f.scenarios) > 0 {
				f.scenarios = strings.Split(strings.Join(f.scenarios, ","), ",")
			}
			switch f.target {
			case "pipeline":
			case "monolith":
				f.scenarios = scenarios.OnMonolith(f.scenarios)
			default:
				return usage(fmt.Errorf("--target %q is none of pipeline, monolith", f.target))
			}
			// ac4 and ac8 are about the delays of the requirements.
			f.realDelays = f.realDelays || scenarios.AsksForRealDelays(f.scenarios)
			return chaos(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.scenarios, "scenario", "s", nil, "scenario (kill-mid-send), one variant of it (kill-mid-send/at-most-once), or the scenario of a criterion (ac3); separate several with commas")
	flags.StringVar(&f.schedule, "schedule", "", "run your own scenario: the customers and faults in this file")
	flags.StringVar(&f.target, "target", "pipeline", "pipeline (bookingd and notifyd), or monolith: the scenarios of monolithd, which need Postgres alone")
	flags.BoolVar(&f.all, "all", false, "every scenario that is not marked \"only when named\"")
	flags.BoolVar(&f.quick, "quick", false, "only the ordered experiment, as in \"make chaos QUICK=1\"")
	flags.StringVar(&f.resume, "resume", "", "resume the interrupted run in this folder, with its flags and seed")
	seedFlag(cmd, &f.seed, "seed of the workload and the faults (default: a new one)")
	flags.BoolVar(&f.list, "list", false, "list the scenarios and stop")
	flags.BoolVar(&f.realDelays, "real-delays", false, "smtp-rejects-all with the default retry delays of 10s, 1m and 5m")
	flags.StringVar(&f.out, "out", "runs", "folder of all runs")
	flags.StringArrayVar(&f.disabled, "disable-fault", nil, "self-test: run without this fault; the run must be invalid")
	flags.BoolVar(&f.noTraffic, "no-traffic", false, "self-test: no client makes an operation")
	providerFlag(cmd, &f.provider)
	flags.Var((*duration.Flag)(&f.search), "search", "after the scenarios, search for this long, as \"mailproof search\" does")
	flags.BoolVar(&f.searchGroups, "search-groups", false, "beside the scenarios, run each group of faults once, as \"mailproof search --groups\" does")
	flags.StringVar(&f.simulationProgram, "simulation", "", "also run this program, the simulation of crashes; \"make chaos\" sets it")
	verboseFlag(cmd, &f.verbose)
	systemFlags(cmd, &f.overlay, &f.env)
	return cmd
}

// systemFlags change the system under test.
func systemFlags(cmd *cobra.Command, overlay *string, env *[]string) {
	cmd.Flags().StringVar(overlay, "overlay", "", "build the system under test with this \"go build -overlay\" file (a mutant)")
	envFlag(cmd, env)
}

func providerFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "provider", provider.Auto, "processes, containers (by a Docker engine), or auto: containers only where the servers are missing")
}

func envFlag(cmd *cobra.Command, env *[]string) {
	cmd.Flags().StringArrayVar(env, "env", nil, "NAME=value for the processes of the system under test, such as NOTIFYD_SWEEPER=off")
}

// resume runs what an interrupted run has left, with its arguments.
func resume(cmd *cobra.Command, binary string, f *chaosFlags) error {
	if n := cmd.Flags().NFlag(); n > 2 || n == 2 && !cmd.Flags().Changed("verbose") {
		return usage(errors.New("--resume uses the flags of the interrupted run; leave out all others but --verbose"))
	}
	dir, err := filepath.EvalSymlinks(f.resume)
	if err != nil {
		return usage(fmt.Errorf("--resume: %w", err))
	}
	sum, err := readRun(dir)
	switch {
	case err != nil:
		return usage(fmt.Errorf("--resume: %w", err))
	case sum.Left == 0 && !searchLeft(sum) || len(sum.Args) == 0:
		return usage(fmt.Errorf("--resume: every variant of the run in %s is finished", dir))
	}
	if err := cmd.ParseFlags(sum.Args); err != nil {
		return fmt.Errorf("the arguments of the run in %s: %w", dir, err)
	}
	f.resume = dir
	return chaos(cmd.Context(), binary, *f, cmd.OutOrStdout())
}

func (f chaosFlags) again(binary string, variants ...string) string {
	if f.command != nil {
		return f.command(variants...)
	}
	return strings.Join(append([]string{binary, "chaos"}, f.args(variants...)...), " ")
}

// args are the flags that repeat a run, or variants of it.
func (f chaosFlags) args(variants ...string) []string {
	if len(variants) == 0 {
		variants = f.scenarios
	} else {
		f.all, f.search = false, 0
		f.searchGroups = false
		f.quick = false
	}
	search := ""
	if f.search > 0 {
		search = f.search.String()
	}
	if f.provider == provider.Auto {
		f.provider = ""
	}
	return typed("--all", f.all, "--quick", f.quick, "--scenario", variants, "--real-delays", f.realDelays, "--disable-fault", f.disabled,
		"--no-traffic", f.noTraffic, "--provider", f.provider, "--overlay", f.overlay, "--env", f.env, "--search", search,
		"--search-groups", f.searchGroups, "--seed", f.seed)
}

func (f chaosFlags) validate() error {
	if f.all && len(f.scenarios) > 0 {
		return errors.New("--all runs every scenario; leave out --scenario")
	}
	if f.quick && (f.all || len(f.scenarios) > 0) {
		return errors.New("--quick runs the ordered experiment; leave out --all, --scenario and --target")
	}
	if f.search < 0 {
		return fmt.Errorf("--search %s is negative", f.search)
	}
	if err := provider.Known(f.provider); err != nil {
		return fmt.Errorf("--provider: %w", err)
	}
	if f.overlay != "" {
		if _, err := os.Stat(f.overlay); err != nil {
			return fmt.Errorf("--overlay: %w", err)
		}
	}
	for _, e := range f.env {
		if name, _, ok := strings.Cut(e, "="); !ok || name == "" {
			return fmt.Errorf("--env %q is not NAME=value", e)
		}
	}
	return runner.CheckTemplates(f.env, runner.Schedule{})
}

func chaos(ctx context.Context, binary string, f chaosFlags, out io.Writer) error {
	if err := f.validate(); err != nil {
		return usage(err)
	}
	names := f.scenarios
	if f.quick {
		names = scenarios.Ordered()
	} else if len(names) == 0 && !f.all {
		names = scenarios.ShortOf(f.seed)
	}
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{RealDelays: f.realDelays}), names)
	if err != nil {
		return usage(err)
	}
	// Check before anything starts, so that a typing error does not cost a minute.
	if err := (&runner.Runner{Seed: f.seed, DisabledFaults: f.disabled}).CheckDisabledFaults(chosen); err != nil {
		return usage(fmt.Errorf("--disable-fault: %w", err))
	}
	f.simulation = &simulation{}
	_, err = runScenarios(ctx, binary, f, chosen, out)
	return err
}

func (f chaosFlags) searches() bool { return f.search > 0 || f.searchGroups }

// runScenarios runs them on infrastructure of their own, writes the report, and returns
// the run's folder, "" when nothing was run.
func runScenarios(ctx context.Context, binary string, f chaosFlags, chosen []runner.Scenario, out io.Writer) (string, error) {
	f.warnings = append(f.warnings, ignoredEnv(f.env, chosen, f.searchedServices()...)...)
	return runChosen(ctx, binary, f, chosen, out, func(dir string, sum summary.Run) error {
		return report(out, f, binary, dir, sum)
	})
}

// runChosen runs the scenarios for chaos and gate. report gets the summary after the servers have
// stopped, so that its lines are the last.
func runChosen(ctx context.Context, binary string, f chaosFlags, chosen []runner.Scenario, out io.Writer, report func(dir string, sum summary.Run) error) (string, error) {
	began := evidence.Now()
	show := newProgress(out, chosen).watch(ctx, f.verbose)
	defer show.end()
	if f.decide == nil {
		f.decide = func(*summary.Run) {}
	}
	dir, soFar, err := f.folder(binary, show)
	if err != nil {
		return "", err
	}
	show.warn(f.warnings)
	show.line("seed %d, evidence in %s", f.seed, dir)
	show.line("the same again: %s", f.again(binary))
	capacity := queue.ThisMachine()
	show.changingStep(show.starting)
	infra, err := runner.StartInfra(ctx, runner.InfraConfig{
		LogDir: filepath.Join(dir, "nodes"), Provider: f.provider, Overlay: f.overlay, Env: f.env,
		Monolith:   scenarios.NeedPostgresOnly(chosen),
		SameSystem: soFar.System, Progress: show.Server,
		NoJoinDelay:  f.searchGroups || f.quick, // each variant and group starts the system anew
		LightServers: f.searchGroups && paysForLightServers(capacity),
	})
	if err != nil {
		show.end()
		if f.resume != "" { // what the run has shown so far stays as it is
			return "", f.notResumed(binary, err)
		}
		sum := notRun(dir, f.seed, began, err)
		sum.Command, sum.Program = f.again(binary), version()
		f.decide(&sum)
		return "", errors.Join(report(dir, sum), err)
	}
	if f.resume != "" { // only now, because it removes what the unfinished variants left
		show.step(evaluatingSaved)
		soFar, err = scenarios.NewEvaluator().Resume(dir, chosen)
		if err != nil {
			return "", errors.Join(err, show.stopServers(ctx, infra))
		}
	}
	soFar.System, soFar.Program = infra.System(), cmp.Or(soFar.Program, version())
	if f.command == nil {
		soFar.Args = f.args()
	}
	if f.searches() && soFar.Search == nil {
		soFar.Search = &summary.Search{Verdict: verify.Undecided, Reason: "it has not run yet", Left: true}
	}
	r := runner.Runner{
		Launcher: infra, Dir: dir, Seed: f.seed, Clock: evidence.Now, Began: began, DisabledFaults: f.disabled, NoTraffic: f.noTraffic,
		Queue: queue.New(capacity), Earlier: soFar,
		Save:  func(sum summary.Run) { _ = save(dir, sum) }, // the last one says what went wrong
		Again: func(variants ...string) string { return f.again(binary, variants...) }, Watch: show,
	}
	sum, err := f.runQueue(ctx, binary, &r, infra, chosen, show)
	if err == nil && f.then != nil {
		err = f.then(ctx, infra, dir, &sum, show)
	}
	f.decide(&sum)
	r.Save(sum) // a second Ctrl-C may come while the servers stop
	err = errors.Join(err, show.stopServers(ctx, infra))
	return dir, errors.Join(report(dir, sum), err)
}

// runQueue runs the variants, and the search and the simulation where the flags ask for them, in one queue.
func (f chaosFlags) runQueue(ctx context.Context, binary string, r *runner.Runner, on *runner.InfraLauncher, chosen []runner.Scenario, show *progress) (summary.Run, error) {
	var beside sync.WaitGroup
	var searched *chaosSearch
	if f.searches() && r.Earlier.Search.Left { // else a resumed run has it
		searched = f.newSearch(binary, on, r.Queue, r.Dir, show)
	}
	// A search for a duration would spend its time on waiting for the variants.
	searchesBeside := searched != nil && f.search == 0
	r.HasJobsOnOtherServers = searchesBeside && on.HasLightServers()
	r.Queued = func() {
		show.follow(r.Queue)
		if searchesBeside {
			beside.Go(func() { searched.run(ctx) })
		}
		if f.simulationProgram != "" {
			beside.Go(func() { *f.simulation = simulate(ctx, r.Queue, f.simulationProgram, f.seed, r.Dir) })
		}
	}
	sum, err := r.Run(ctx, chosen)
	variantsEnded := time.Now()
	beside.Wait()
	if searched != nil && !searchesBeside && err == nil {
		searched.run(ctx)
	}
	if searched != nil {
		err = cmp.Or(searched.finish(ctx, &sum), err)
	}
	sum.Seconds += time.Since(variantsEnded).Round(time.Millisecond).Seconds()
	return sum, err
}

// folder returns the run's folder, a new one or that of the run to resume, and what
// the run has shown so far.
func (f chaosFlags) folder(binary string, show *progress) (string, summary.Run, error) {
	if f.resume != "" {
		show.step(evaluatingSaved)
		soFar, err := resumable(f.resume)
		return f.resume, soFar, f.notResumed(binary, err)
	}
	dir, err := newRunDir(f.out, f.seed)
	return dir, summary.Run{}, err
}

// notResumed says why a run could not be resumed, and what to do.
func (f chaosFlags) notResumed(binary string, err error) error {
	if errors.Is(err, runner.ErrOtherSystem) {
		return usage(fmt.Errorf("--resume: %w, so its variants cannot be evaluated together; start a new run: %s", err, f.again(binary)))
	}
	return err
}

// notRun returns the summary of a run whose infrastructure did not start.
func notRun(dir string, seed uint64, began int64, err error) summary.Run {
	sum := summary.Run{
		RunID: filepath.Base(dir), Seed: seed, Seconds: time.Duration(evidence.Now() - began).Seconds(),
		Verdict: verify.HarnessError, NotRun: "the infrastructure did not start: " + err.Error(),
	}
	if errors.Is(err, errInterrupted) {
		sum.Verdict, sum.NotRun = verify.Undecided, "interrupted while the infrastructure started"
	}
	return sum
}

const stopTimeout = time.Minute

// stopServers is the last step of a run.
func (p *progress) stopServers(ctx context.Context, infra *runner.InfraLauncher) error {
	defer p.end()
	p.step("stopping the servers and removing their data")
	return stopInfra(ctx, infra)
}

func stopInfra(ctx context.Context, infra *runner.InfraLauncher) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return infra.Stop(ctx)
}

// newRunDir makes the run's folder, named by time and seed. Git ignores the folder of all runs
// if this makes it.
func newRunDir(out string, seed uint64) (string, error) {
	_, missing := os.Stat(out)
	err := os.MkdirAll(out, 0o755)
	if err == nil && missing != nil {
		err = os.WriteFile(filepath.Join(out, ".gitignore"), []byte("*\n"), 0o644)
	}
	if err != nil {
		return "", fmt.Errorf("the folder of all runs: %w", err)
	}
	for at := time.Now().UTC(); ; at = at.Add(time.Second) { // a run with this seed may have begun in the same second
		dir := filepath.Join(out, reports.NewRunID(at, seed))
		switch err := os.Mkdir(dir, 0o755); {
		case err == nil:
			return dir, nil
		case !os.IsExist(err):
			return "", fmt.Errorf("the run's folder: %w", err)
		}
	}
}

// linkLatest points runs/latest at the run.
func linkLatest(dir string) error {
	link := filepath.Join(filepath.Dir(dir), "latest")
	tmp := link + ".tmp"
	_ = os.Remove(tmp)
	if err := os.Symlink(filepath.Base(dir), tmp); err != nil {
		return fmt.Errorf("pointing %s at the run: %w", link, err)
	}
	if err := os.Rename(tmp, link); err != nil {
		return fmt.Errorf("pointing %s at the run: %w", link, err)
	}
	return nil
}

func listScenarios(out io.Writer, all []runner.Scenario) error {
	for _, s := range all {
		variants := make([]string, len(s.Variants))
		for i, c := range s.Variants {
			variants[i] = c.Name()
		}
		title := s.Title
		switch {
		case s.OnDemand:
			title += " (only when named)"
		case !slices.Contains(scenarios.Short(), s.Name):
			title += " (only with --all)"
		}
		if _, err := fmt.Fprintf(out, "%s: %s\n       policies: %s\n       shows: %s\n", s.Name, title,
			strings.Join(variants, ", "), strings.Join(slices.Clone(s.Proves), ", ")); err != nil {
			return err
		}
	}
	for _, c := range scenarios.Criteria() {
		var names []string
		for _, s := range scenarios.GateScenarios(scenarios.All(scenarios.Draw{}), []scenarios.Criterion{c}) {
			names = append(names, s.Name)
		}
		if _, err := fmt.Fprintf(out, "%s: %s\n       scenario: %s\n", strings.ToLower(c.ID), c.Text, strings.Join(names, ", ")); err != nil {
			return err
		}
	}
	return nil
}
