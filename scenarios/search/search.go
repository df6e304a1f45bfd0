package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
	"mailproof/scenarios"
)

// Search runs schedules on servers that all of them share. Use [New].
type Search struct {
	Dir  string // each schedule gets a folder below it
	Seed uint64 // of the first schedule; the others count on from it
	// Monolith runs the schedules on monolithd.
	Monolith bool
	// EveryGroup runs the schedule of each group of faults, however long that takes.
	EveryGroup bool
	// AlsoMonolith runs some of the pipeline's groups on monolithd too. The seed chooses them.
	AlsoMonolith bool
	// Parallel is how many schedules run at a time.
	Parallel int
	// Apart is the least time between their starts, so that their customers do not all come at once.
	Apart time.Duration
	// Coverage is what earlier searches have visited. The search adds to it, and writes it to
	// CoverageFile after each schedule.
	Coverage     Coverage
	CoverageFile string
	// Progress is called after each schedule, and with EveryGroup also before the first, one call at a time.
	Progress func(Progress)

	// execute runs a schedule. Tests replace it.
	execute func(ctx context.Context, schedule runner.Schedule, dir string) (summary.Scenario, error)

	hasRabbitMQ bool // RabbitMQ is among the servers

	machine sync.RWMutex // locked by a schedule that runs alone

	mu            sync.Mutex // guards Coverage and what follows
	progress      Progress
	undecidedDirs []string        // the evidence that is kept, the oldest first
	found         *Found          // the first schedule that failed
	harnessError  *Found          // the first schedule whose repeat ended with an error of the harness
	tried         map[string]bool // faults that took effect
	repeated      []summary.Repeated
	runs          []summary.SearchRun
	nextStart     time.Time // the earliest start of the next schedule that runs beside others
}

// keptUndecided is how many runs that could not be decided keep their evidence, the latest ones.
const keptUndecided = 3

// Progress is what a search has done so far.
type Progress struct {
	// Schedules that were run. Of these, Idle had a fault that met no email, and Undecided could not be
	// decided for another reason.
	Schedules, Idle, Undecided int
	Emails, Faults             int
	Outcomes                   verify.Outcomes // of the schedules that passed or failed, marketing included
	Visited, Of                int             // fields of the coverage
	// GroupsLeft is how many schedules of [Search.EveryGroup] have not run yet.
	GroupsLeft int
	// Last says what the last schedule was that could not be decided.
	Last string

	survived int // faults of the schedules that passed
	// hasUndecidedRepeat is true once a schedule could not be decided alone either. repeatVerdict is the verdict of
	// the latest such run.
	hasUndecidedRepeat bool
	repeatVerdict      verify.Verdict
}

// Verdict of a search that has found nothing.
func (p Progress) Verdict() verify.Verdict {
	if p.hasUndecidedRepeat {
		return p.repeatVerdict
	}
	if p.survived == 0 {
		return verify.Undecided
	}
	return verify.Pass
}

// Found is a schedule under which the system breaks a promise.
type Found struct {
	Schedule runner.Schedule
	Result   summary.Scenario
	Dir      string // of its evidence
	// Failed of Runs runs of the schedule failed in the same way.
	Failed, Runs int
}

// Check is the name of the check that failed first.
func (f *Found) Check() string { return f.Result.Findings[0].Invariant }

// New returns a search on the servers of a launcher.
func New(on runner.Launcher) *Search {
	return &Search{
		Apart: customers / perSecond * time.Second / 2, hasRabbitMQ: on.Versions().RabbitMQ != "",
		execute: func(ctx context.Context, schedule runner.Schedule, dir string) (summary.Scenario, error) {
			return run(ctx, on, schedule, dir)
		},
	}
}

// Run runs schedules until one fails or the time is over, and returns the one that failed. It leaves out
// a full flood that would not end in time. With [Search.EveryGroup], length may be 0.
func (s *Search) Run(ctx context.Context, length time.Duration) (*Found, error) {
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("folder of the search: %w", err)
	}
	if err := writeJSON(filepath.Join(s.Dir, "coverage-before.json"), s.Coverage); err != nil {
		return nil, err
	}
	end := time.Now().Add(length)
	plan := Plan{Seed: s.Seed, Monolith: s.Monolith, RabbitMQ: s.hasRabbitMQ, Planned: s.Coverage.clone()}
	var required []runner.Schedule // these run first, and also after the end
	if s.EveryGroup {
		required = s.planGroups(&plan)
	}
	isWanted := func(n int) bool { return n <= len(required) || time.Now().Before(end) }
	err := while(ctx, isWanted, s.Parallel, func(n int) func(context.Context) error {
		var schedule runner.Schedule
		if n <= len(required) {
			schedule = required[n-1]
		} else {
			schedule = plan.Next()
		}
		if schedule.Marketing == fullFlood && time.Until(end) < floodTakes {
			return nil
		}
		dir := filepath.Join(s.Dir, fmt.Sprintf("%04d", n))
		return func(ctx context.Context) error {
			return s.runAndRepeat(ctx, schedule, dir, func() bool { return isWanted(n) })
		}
	})
	return s.found, err
}

// planGroups draws the schedule of each group of faults, and announces their number.
func (s *Search) planGroups(plan *Plan) []runner.Schedule {
	var onMonolith []runner.Schedule
	if s.AlsoMonolith {
		onMonolith = monolithGroups(s.Seed)
	}
	schedules := plan.everyGroup(onMonolith...)
	s.progress.GroupsLeft = len(schedules)
	s.announceProgress()
	return schedules
}

func (s *Search) announceProgress() {
	if s.Progress != nil {
		s.Progress(s.progress)
	}
}

// mustRunAlone reports a schedule that needs the servers for itself. Tickets are on time beside a full flood, but
// not beside other schedules too.
func mustRunAlone(s runner.Schedule) bool {
	return s.Marketing >= fullFlood || s.WholeCampaign || s.Exclusive()
}

// round says which run of a schedule a [trial] is.
type round int

const (
	firstRound round = iota
	// repeatRound follows a first round that was undecided. It runs alone, so no other schedule can have slowed it,
	// and a time limit that it misses is a failure.
	repeatRound
)

func (r round) strictness() strictness {
	if r == repeatRound {
		return strict
	}
	return lenient
}

// trial is one run of a schedule.
type trial struct {
	schedule runner.Schedule
	dir      string
	round    round
	// isWanted is asked when a first round could start: the search's time may have ended while it waited.
	isWanted func() bool
	// reason is the finding that left the first round undecided. Only a repeat has one.
	reason verify.Finding
}

// repeatSuffix ends the name of a repeat's folder.
const repeatSuffix = "-again"

func (t trial) evidenceDir(result summary.Scenario) string { return filepath.Join(t.dir, result.Dir) }

func (t trial) asFound(result summary.Scenario) *Found {
	return &Found{Schedule: t.schedule, Result: result, Dir: t.evidenceDir(result), Failed: 1, Runs: 1}
}

// runAndRepeat runs a schedule, and repeats it alone if that run is undecided. Its error ends the search, and is
// errFound if the schedule fails.
func (s *Search) runAndRepeat(ctx context.Context, schedule runner.Schedule, dir string, isWanted func() bool) error {
	first, err := s.runTrial(ctx, trial{schedule: schedule, dir: dir, round: firstRound, isWanted: isWanted})
	if err != nil {
		return err
	}
	if first.outcome != runUndecided {
		return nil
	}
	_, err = s.runTrial(ctx, trial{schedule: schedule, dir: dir + repeatSuffix, round: repeatRound, reason: first.result.Findings[0]})
	return err
}

// runTrial waits for the machine, runs the schedule and records the result.
func (s *Search) runTrial(ctx context.Context, t trial) (judgedRun, error) {
	if t.round == repeatRound || mustRunAlone(t.schedule) {
		s.machine.Lock()
		defer s.machine.Unlock()
	} else {
		s.machine.RLock()
		defer s.machine.RUnlock()
		s.awaitTurn(ctx)
	}
	isTooLate := t.round == firstRound && !t.isWanted()
	if isTooLate || ctx.Err() != nil {
		return judgedRun{outcome: runAbandoned}, nil
	}
	result, err := s.execute(ctx, t.schedule, t.dir)
	if err != nil {
		return judgedRun{outcome: runAbandoned}, err
	}
	if ctx.Err() != nil {
		return judgedRun{outcome: runAbandoned}, os.RemoveAll(t.dir)
	}
	judged := judgeRun(result, t.round.strictness())
	return judged, s.record(t, judged)
}

// awaitTurn reserves the next start, and waits for it.
func (s *Search) awaitTurn(ctx context.Context) {
	s.mu.Lock()
	wait := max(0, time.Until(s.nextStart))
	s.nextStart = time.Now().Add(wait + s.Apart)
	s.mu.Unlock()
	sleep.For(ctx, wait)
}

// record adds a trial to the coverage, the progress and the report. Its error ends the search.
func (s *Search) record(t trial, judged judgedRun) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	result := judged.result
	if t.schedule.Monolith == s.Monolith { // the coverage and the faults that were tried are those of one target
		if err := s.addCoverage(t.evidenceDir(result)); err != nil {
			return err
		}
		s.noteTried(result.Faults)
	}
	s.progress.Visited, s.progress.Of = s.Coverage.Visited(s.Monolith)
	s.progress.add(t, judged)
	folder := filepath.Base(t.dir)
	s.noteRun(folder, t.schedule, result.Verdict)
	if t.round == repeatRound {
		s.repeated = append(s.repeated, summary.Repeated{Schedule: strings.TrimSuffix(folder, repeatSuffix), First: t.reason, Alone: result.Verdict})
	}
	var err error
	switch judged.outcome {
	case runFailed:
		if s.found == nil {
			s.found = t.asFound(result)
		}
		err = errFound
	case runUndecided:
		err = s.recordUndecided(t, result)
	default:
		err = os.RemoveAll(t.dir)
	}
	s.announceProgress()
	return err
}

// addCoverage adds what a run has visited to the coverage and its file. It needs s.mu.
func (s *Search) addCoverage(evidenceDir string) error {
	history, err := evidence.Load(filepath.Join(evidenceDir, evidence.FileName))
	if err != nil {
		return nil // a run without a history has a harness error as its verdict
	}
	s.Coverage.add(history)
	return writeJSON(s.CoverageFile, s.Coverage)
}

// add counts a trial.
func (p *Progress) add(t trial, judged judgedRun) {
	result := judged.result
	p.Schedules++
	p.Faults += len(t.schedule.Faults)
	p.Emails += result.Counts.Confirmed
	if result.Counts.Campaign != nil {
		p.Emails += result.Counts.Campaign.Confirmed
	}
	if t.round == firstRound {
		p.GroupsLeft = max(0, p.GroupsLeft-1)
	}
	switch judged.outcome {
	case runFailed:
		p.Outcomes = p.Outcomes.Plus(result.Outcomes).Plus(result.Marketing)
	case runPassed:
		p.Outcomes = p.Outcomes.Plus(result.Outcomes).Plus(result.Marketing)
		p.survived += len(t.schedule.Faults)
	case runIdle:
		p.Idle++
	case runUndecided:
		p.Undecided++
		p.Last = fmt.Sprintf("%s: %s: %s", t.dir, result.Verdict, result.Findings[0].Text)
		if t.round == repeatRound {
			p.hasUndecidedRepeat = true
			p.repeatVerdict = result.Verdict
		}
	case runAbandoned: // it has no result to count
	}
}

// recordUndecided keeps the evidence of an undecided trial. Once a repeat has ended with an error of the harness, it
// returns an error, because the servers may be broken. It needs s.mu.
func (s *Search) recordUndecided(t trial, result summary.Scenario) error {
	removeErr := s.keepUndecided(t.dir)
	if s.progress.repeatVerdict != verify.HarnessError {
		return removeErr
	}
	reordered, hasError := asHarnessError(result)
	if hasError && t.round == repeatRound && s.harnessError == nil {
		s.harnessError = t.asFound(reordered)
	}
	return errors.New(s.progress.Last)
}

// keepUndecided adds a folder to those that are kept, and removes the oldest if they are too many. It needs s.mu.
func (s *Search) keepUndecided(dir string) error {
	s.undecidedDirs = append(s.undecidedDirs, dir)
	if len(s.undecidedDirs) <= keptUndecided {
		return nil
	}
	oldest := s.undecidedDirs[0]
	s.undecidedDirs = s.undecidedDirs[1:]
	return os.RemoveAll(oldest)
}

// run runs one schedule and saves it beside its evidence.
func run(ctx context.Context, on runner.Launcher, schedule runner.Schedule, dir string) (summary.Scenario, error) {
	scenario, err := schedule.Scenario("schedule")
	if err != nil {
		return summary.Scenario{}, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return summary.Scenario{}, fmt.Errorf("folder of a schedule: %w", err)
	}
	if err := writeJSON(filepath.Join(dir, FileName), schedule); err != nil {
		return summary.Scenario{}, err
	}
	r := runner.Runner{
		Launcher: on, Checks: scenarios.Checks, Dir: dir, Seed: schedule.Seed, Clock: evidence.Now, EndStalled: true,
		Again: func(...string) string { return "" }, Watch: silent{},
	}
	sum, err := r.Run(ctx, []runner.Scenario{scenario})
	switch {
	case ctx.Err() != nil:
		return summary.Scenario{}, nil // whoever stopped it knows why
	case err != nil:
		return summary.Scenario{}, err
	case len(sum.Scenarios) == 0:
		return summary.Scenario{}, errors.New("the schedule was not run")
	}
	return sum.Scenarios[0], nil
}

// FileName of a schedule, beside its evidence.
const FileName = runner.ScheduleFile

// silent watches nothing: many schedules run at a time.
type silent struct{}

func (silent) Begin(int, int, runner.Scenario, runner.Variant) {}
func (silent) Status(runner.Status)                            {}
func (silent) Done(summary.Scenario)                           {}

// Save writes the schedule, and returns what happened as text.
func (f *Found) Save(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("folder of the schedule that fails: %w", err)
	}
	first := f.Result.Findings[0]
	var b strings.Builder
	fmt.Fprintf(&b, "customers: %d, faults: %d; %s fails in %d of %d runs\n  policy %s\n",
		len(f.Schedule.Customers), len(f.Schedule.Faults), f.Check(), f.Failed, f.Runs, f.Schedule.Variant)
	b.WriteString("  on " + Target(f.Schedule) + "\n")
	if f.Schedule.Reconcile == runner.ByPostfixLog {
		b.WriteString("  the log reader runs\n")
	}
	if len(f.Schedule.Timers) > 0 {
		b.WriteString("  timers are shortened\n")
	}
	if len(f.Schedule.BatchSizes) > 0 {
		b.WriteString("  batches are small\n")
	}
	if f.Schedule.NoSweeper {
		b.WriteString("  the sweeper is off\n")
	}
	for _, fault := range f.Schedule.Faults {
		fmt.Fprintf(&b, "  %s\n", fault)
	}
	if f.Schedule.Marketing > 0 {
		fmt.Fprintf(&b, "  %d marketing emails\n", f.Schedule.Marketing)
	}
	for _, c := range f.Schedule.Customers[:min(len(f.Schedule.Customers), 5)] {
		fmt.Fprintf(&b, "  %s\n", c)
	}
	for _, n := range f.Schedule.Notifications[:min(len(f.Schedule.Notifications), 5)] {
		_, _ = fmt.Fprintf(&b, "  %s\n", n)
	}
	fmt.Fprintf(&b, "%s %s\n", first.Key, first.Text)
	for _, line := range first.Timeline {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	return b.String(), errors.Join(
		writeJSON(filepath.Join(dir, FileName), f.Schedule),
		os.WriteFile(filepath.Join(dir, "story.txt"), []byte(b.String()), 0o644))
}
