//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/proctime"
	"mailproof/harness/mutants"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/duration"
	"mailproof/scenarios"
)

type mutantsFlags struct {
	verbose     bool
	check, list bool
	resume      bool
	only        []string
	seed        uint64
	out         string
	search      time.Duration // instead of the defect's scenario; 0: no
	shrink      time.Duration
	quick       bool
	draw        int // changes, instead of the known defects
	target      string
}

func mutantsCommand(binary string) *cobra.Command {
	var f mutantsFlags
	cmd := &cobra.Command{
		Use:   "mutants [NAME...]",
		Short: "Inject known defects into the system and check that each fails its scenario",
		Long: `Builds the system under test with one known defect and runs the scenario that must
find it. The run must fail, by the check that the defect names; otherwise the command
fails. A defect that survives runs once more with the next seed, and its result says so.
One that cannot be injected or built is a harness error. The results are in summary.md in
the folder of the runs.

With --search, the search must find each defect, without its scenario and by any check. With
--draw, the defects are small changes made at random to the code on an email's path: a dropped
condition, error or statement.

The command changes no file of the repository: the build reads the patched files from an
overlay. Run it from the root of the repository.`,
		Example: `  mailproof mutants               every defect
  mailproof mutants auto-ack      one
  mailproof mutants --list        what there is
  mailproof mutants --check       only see that each patch still applies
  mailproof mutants --resume --seed 7   the rest of an interrupted run
  mailproof mutants --search 10m        see which of them "mailproof search" finds in this time
  mailproof mutants --search 2m --quick the same, cheaper, and without the times of a search
  mailproof mutants --search 2m --draw 20 --seed 7   search for 20 random changes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.only = args
			if f.resume && !cmd.Flags().Changed("seed") {
				return usage(errors.New("--resume needs the --seed of the interrupted run"))
			}
			if err := f.validate(); err != nil {
				return usage(err)
			}
			switch { // other runs have other results
			case f.draw > 0:
				f.out = filepath.Join(f.out, fmt.Sprintf("drawn-%s-%d-search-%s", f.target, f.seed, f.search))
			case f.search > 0:
				f.out = filepath.Join(f.out, "search-"+f.search.String())
			}
			return runMutants(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.list, "list", false, "list the defects and stop")
	flags.BoolVar(&f.check, "check", false, "see that each patch applies, and stop")
	flags.BoolVar(&f.resume, "resume", false, "skip the defects that an interrupted run with the same --seed has finished")
	seedFlag(cmd, &f.seed, "seed of every run (default: a new one)")
	flags.Var((*duration.Flag)(&f.search), "search", "search so long for each defect, in place of its scenario; any check may find it")
	flags.Var((*duration.Flag)(&f.shrink), "shrink", "with --search: shrink the schedule that finds a defect for so long")
	flags.BoolVar(&f.quick, "quick", false, "with --search: first try those of the search's first schedules that are most like the defect's scenario")
	flags.IntVar(&f.draw, "draw", 0, fmt.Sprintf("with --search: generate this many random changes, in place of the known defects; at most %d", mostDrawn))
	flags.StringVar(&f.target, "target", both, "with --draw: whose code is changed: pipeline, monolith or both")
	flags.StringVar(&f.out, "out", filepath.Join("runs", "mutants"), "folder of the runs")
	verboseFlag(cmd, &f.verbose)
	return cmd
}

// mostDrawn limits --draw: each change takes minutes.
const mostDrawn = 500

func (f *mutantsFlags) validate() error {
	switch {
	case f.search < 0:
		return fmt.Errorf("--search %s is negative", f.search)
	case f.draw < 0 || f.draw > mostDrawn:
		return fmt.Errorf("--draw is %d, and must be from 1 to %d", f.draw, mostDrawn)
	case (f.draw > 0 || f.quick) && f.search == 0 && !f.list:
		return errors.New("--draw and --quick need --search: how long to search for each defect")
	case f.quick && (f.draw > 0 || f.shrink > 0):
		return errors.New("--quick works with neither --draw nor --shrink")
	case f.draw == 0 && f.target != both:
		return errors.New("--target needs --draw; choose known defects by their names")
	}
	return validTarget(f.target)
}

func runMutants(ctx context.Context, binary string, f mutantsFlags, out io.Writer) error {
	if f.check {
		return mutants.Check(".")
	}
	if f.draw > 0 {
		return runDrawn(ctx, binary, f, out)
	}
	all, err := mutants.All()
	if err != nil {
		return err
	}
	chosen, err := chooseMutants(all, f.only)
	if err != nil {
		return usage(err)
	}
	if f.list {
		listMutants(out, chosen)
		return nil
	}
	if f.search == 0 {
		return plantAll(ctx, binary, f, chosen, out)
	}
	planted, err := plantedDefects(chosen)
	if err != nil {
		return err
	}
	return searchAll(ctx, binary, f, planted, out)
}

func runDrawn(ctx context.Context, binary string, f mutantsFlags, out io.Writer) error {
	_, _ = fmt.Fprintf(out, "seed %d: drawing and compiling %d changes\n", f.seed, f.draw)
	drawn, err := drawnDefects(ctx, f)
	if err != nil {
		return err
	}
	if !f.list {
		return searchAll(ctx, binary, f, drawn, out)
	}
	for _, d := range drawn {
		_, _ = fmt.Fprintf(out, "\n%s: %s\n%s", d.Name, d.Title, d.change.Diff())
	}
	return nil
}

// again is the command that runs these defects again with the same seed.
func (f *mutantsFlags) again(binary string, names ...string) string {
	words := append([]string{binary, "mutants"}, names...)
	if f.search > 0 {
		words = append(words, typed("--search", f.search, "--quick", f.quick)...)
	}
	if f.draw > 0 {
		words = append(words, typed("--draw", f.draw, "--target", f.target)...)
	}
	return strings.Join(append(words, "--seed", fmt.Sprint(f.seed)), " ")
}

func chooseMutants(all []mutants.Mutant, names []string) ([]mutants.Mutant, error) {
	if len(names) == 0 {
		return all, nil
	}
	byName := map[string]mutants.Mutant{}
	for _, m := range all {
		byName[m.Name] = m
	}
	chosen := make([]mutants.Mutant, 0, len(names))
	for _, n := range names {
		m, ok := byName[n]
		if !ok {
			return nil, fmt.Errorf("there is no mutant %q; see mailproof mutants --list", n)
		}
		chosen = append(chosen, m)
	}
	return chosen, nil
}

func listMutants(out io.Writer, all []mutants.Mutant) {
	for _, m := range all {
		said := fmt.Sprintf("%s\n%s; %s must fail by %s", m.Title, m.Trap, m.Scenario, m.Invariant)
		fmt.Fprint(out, indent(m.Name, said))
	}
}

// defectsAtOnce is how many defects run in parallel on so many cores. Two of them fill a small machine, where
// an email that still waits proves nothing, so most would have to run twice.
//
// Defects whose scenarios break the shared servers or measure the speed run alone, after all others. So does a defect
// whose first run had no verdict.
func defectsAtOnce(cores int) int {
	const coresForTwo = 4
	if cores < coresForTwo {
		return 1
	}
	return 2
}

// plantAll runs each defect's scenario on one set of servers and writes the
// summary after each.
func plantAll(ctx context.Context, binary string, f mutantsFlags, chosen []mutants.Mutant, out io.Writer) error {
	p := planter{binary: binary, flags: f, out: out, results: make([]*mutantResult, len(chosen))}
	var exclusive, others []int
	var toRun []runner.Scenario
	for i, m := range chosen {
		if k, ok := p.finished(m); ok {
			p.results[i] = &k
			continue
		}
		s, err := scenarioOf(m)
		toRun = append(toRun, s)
		switch {
		case err != nil:
			return err
		case s.Exclusive || s.Alone:
			exclusive = append(exclusive, i)
		default:
			others = append(others, i)
		}
	}
	if len(exclusive)+len(others) > 0 {
		var err error
		p.infra, err = startServers(ctx, f, scenarios.NeedPostgresOnly(toRun), out)
		if err != nil {
			return err
		}
	}
	show := newProgress(out, nil).watch(ctx, f.verbose)
	show.step("building and running the mutants")
	p.out = show
	var running errgroup.Group
	atOnce := defectsAtOnce(proctime.Cores())
	running.SetLimit(atOnce)
	for _, i := range others {
		running.Go(func() error { return p.run(ctx, chosen[i], i, atOnce > 1 && len(others) > 1) })
	}
	err := running.Wait()
	for _, i := range others {
		if k := p.results[i]; k != nil && k.runsAgain() {
			exclusive = append(exclusive, i)
		}
	}
	for _, i := range exclusive {
		err = errors.Join(err, p.run(ctx, chosen[i], i, false))
	}
	if p.infra != nil {
		err = errors.Join(err, show.stopServers(ctx, p.infra))
	}
	show.end()
	if ctx.Err() != nil {
		fmt.Fprintf(out, "\nresume with: %s --resume\n", f.again(binary, f.only...))
		return context.Cause(ctx)
	}
	results := p.resultsSoFar()
	if err := errors.Join(err, results.save(f.out, f.seed)); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s\nsummary: %s\n", results.text(), filepath.Join(f.out, summaryName))
	if v := results.verdict(); v != verify.Pass {
		return verdictError{v}
	}
	return nil
}

// scenarioOf returns the one variant that must find the defect.
func scenarioOf(m mutants.Mutant) (runner.Scenario, error) {
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), []string{m.Scenario})
	if err != nil {
		return runner.Scenario{}, fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	return chosen[0], nil
}

// planter runs defects on servers that all of them share.
type planter struct {
	binary string
	flags  mutantsFlags
	infra  *runner.InfraLauncher

	mu      sync.Mutex // guards what follows
	out     io.Writer
	results []*mutantResult // in the order of the command line; nil: not run yet
}

// startServers starts the servers that all defects share.
func startServers(ctx context.Context, f mutantsFlags, postgresAlone bool, out io.Writer) (*runner.InfraLauncher, error) {
	dir, err := newRunDir(filepath.Join(f.out, "servers"), f.seed)
	if err != nil {
		return nil, err
	}
	show := newProgress(out, nil).watch(ctx, f.verbose)
	defer show.end()
	return runner.StartInfra(ctx, runner.InfraConfig{LogDir: dir, Monolith: postgresAlone, Progress: show.Server})
}

// envOf returns the variables of a defect as NAME=value.
func envOf(m mutants.Mutant) (env []string) {
	for _, name := range slices.Sorted(maps.Keys(m.Env)) {
		env = append(env, name+"="+m.Env[name])
	}
	return env
}

// finished returns the result of a defect that an interrupted run with the same
// seed had evaluated.
func (p *planter) finished(m mutants.Mutant) (mutantResult, bool) {
	if !p.flags.resume {
		return mutantResult{}, false
	}
	sum, err := summary.Read(filepath.Join(p.flags.out, m.Name, "latest"))
	if err != nil || sum.Seed != p.flags.seed || sum.Verdict != verify.Fail && sum.Verdict != verify.Pass {
		return mutantResult{}, false
	}
	k := evaluateMutant(m, sum, nil)
	return k, k.verdict != verify.Invalid && k.result != survived // a survivor still lacks its second run
}

// run runs one defect's scenario. An error of the run goes into the result, so the next defect still runs.
func (p *planter) run(ctx context.Context, m mutants.Mutant, i int, parallel bool) error {
	if ctx.Err() != nil {
		return nil
	}
	p.say("\nmutant %s: %s\n", m.Name, m.Title)
	var said bytes.Buffer // printed as a whole: another defect runs beside this one
	k := trySeeds(p.flags.seed, func(seed uint64) mutantResult {
		sum, err := p.plant(ctx, m, seed, &said)
		return evaluateMutant(m, sum, err)
	})
	if ctx.Err() != nil {
		return nil
	}
	k.parallel = parallel
	if k.err != nil {
		fmt.Fprintf(&said, "mutant %s: %v\n", m.Name, k.err)
	}
	p.say("\nmutant %s: %s\n%s", m.Name, k.status(), said.String())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.results[i] = &k
	return p.resultsSoFar().save(p.flags.out, p.flags.seed)
}

// trySeeds gives a survivor a second run, because some defects show only if a fault hits a narrow window.
func trySeeds(seed uint64, try func(seed uint64) mutantResult) mutantResult {
	first := try(seed)
	if first.result != survived {
		return first
	}
	second := try(seed + 1)
	second.result += " (2nd seed)"
	second.seconds += first.seconds
	return second
}

func (p *planter) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.out, format, args...)
}

func (p *planter) resultsSoFar() mutantReport {
	var x mutantReport
	for _, k := range p.results {
		if k != nil {
			x = append(x, *k)
		}
	}
	return x
}

// plant builds the system with the defect and runs the scenario that must find
// it. An error means that there is nothing to evaluate.
func (p *planter) plant(ctx context.Context, m mutants.Mutant, seed uint64, out io.Writer) (_ summary.Run, err error) {
	scenario, err := scenarioOf(m)
	if err != nil {
		return summary.Run{}, err
	}
	work, err := os.MkdirTemp("", "mailproof-mutant-")
	if err != nil {
		return summary.Run{}, err
	}
	defer func() { _ = os.RemoveAll(work) }()
	flags := p.flags
	flags.seed = seed
	run := chaosFlags{
		scenarios: []string{m.Scenario}, seed: seed, out: filepath.Join(p.flags.out, m.Name), env: envOf(m), verbose: p.flags.verbose,
		command: func(...string) string { return flags.again(p.binary, m.Name) },
	}
	if run.overlay, err = m.Overlay(".", work); err != nil {
		return summary.Run{}, err
	}
	show := newProgress(out, []runner.Scenario{scenario})
	show.verbose = p.flags.verbose
	infra, err := p.infra.WithSystem(ctx, runner.InfraConfig{Overlay: run.overlay, Env: run.env, Progress: show.Server})
	if err != nil {
		return summary.Run{}, fmt.Errorf("with its defect: %w", err)
	}
	defer func() { err = errors.Join(err, stopInfra(ctx, infra)) }()
	dir, err := newRunDir(run.out, run.seed)
	if err != nil {
		return summary.Run{}, err
	}
	r := runner.Runner{
		Launcher: infra, Dir: dir, Seed: run.seed, Clock: evidence.Now, EndStalled: true, Earlier: summary.Run{Program: version()},
		Again: func(variants ...string) string { return run.again(p.binary, variants...) }, Watch: show,
	}
	sum, err := r.Run(ctx, []runner.Scenario{scenario})
	if err != nil {
		return sum, err
	}
	var verdict verdictError
	if err := report(out, run, p.binary, dir, sum); err != nil && !errors.As(err, &verdict) {
		return sum, err
	}
	return sum, nil
}

// findings returns the first failure by the wanted invariant (else the first
// failure), and the names of all invariants that failed.
func findings(sum summary.Run, wanted string) (verify.Finding, []string) {
	var first verify.Finding
	var names []string
	seen := map[string]bool{}
	for _, sc := range sum.Scenarios {
		for _, f := range sc.Findings {
			if f.Verdict != verify.Fail {
				continue
			}
			if !seen[f.Invariant] {
				seen[f.Invariant] = true
				names = append(names, f.Invariant)
			}
			if first.Invariant == "" || first.Invariant != wanted && f.Invariant == wanted {
				first = f
			}
		}
	}
	return first, names
}
