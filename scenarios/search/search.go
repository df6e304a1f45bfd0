package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
	"mailproof/reports"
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
	execute func(ctx context.Context, schedule scenarios.Schedule, dir string) (reports.Scenario, error)

	rabbitMQ bool // runs

	machine sync.RWMutex // locked by a schedule that runs alone

	mu        sync.Mutex // guards Coverage and what follows
	progress  Progress
	undecided []string // folders that are kept
	found     *Found
	broken    *Found
	tried     map[string]bool // faults that took effect
	repeated  []reports.Repeated
	runs      []reports.SearchRun
	nextStart time.Time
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

	survived int            // faults of the schedules that passed
	twice    verify.Verdict // of a schedule that could not be decided alone either
}

// Verdict of a search that has found nothing.
func (p Progress) Verdict() verify.Verdict {
	if p.twice != "" {
		return p.twice
	}
	if p.survived == 0 {
		return verify.Undecided
	}
	return verify.Pass
}

// Found is a schedule under which the system breaks a promise.
type Found struct {
	Schedule scenarios.Schedule
	Result   reports.Scenario
	Dir      string // of its evidence
	// Failed of Runs runs of the schedule failed in the same way.
	Failed, Runs int
}

// Check is the name of the check that failed first.
func (f *Found) Check() string { return f.Result.Findings[0].Invariant }

// New returns a search on the servers of a launcher.
func New(on scenarios.Launcher) *Search {
	return &Search{
		Apart: customers / perSecond * time.Second / 2, rabbitMQ: on.Versions().RabbitMQ != "",
		execute: func(ctx context.Context, schedule scenarios.Schedule, dir string) (reports.Scenario, error) {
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
	plan := Plan{Seed: s.Seed, Monolith: s.Monolith, RabbitMQ: s.rabbitMQ, Planned: s.Coverage.clone()}
	var owed []scenarios.Schedule
	if s.EveryGroup {
		var further []scenarios.Schedule
		if s.AlsoMonolith {
			further = monolithGroups(s.Seed)
		}
		owed = plan.everyGroup(further...)
		s.progress.GroupsLeft = len(owed)
		if s.Progress != nil {
			s.Progress(s.progress)
		}
	}
	more := func(n int) bool { return n <= len(owed) || time.Now().Before(end) }
	err := while(ctx, more, s.Parallel, func(n int) func(context.Context) error {
		var schedule scenarios.Schedule
		if n <= len(owed) {
			schedule = owed[n-1]
		} else {
			schedule = plan.Next()
		}
		if schedule.Marketing == fullFlood && time.Until(end) < floodTakes {
			return nil
		}
		return func(ctx context.Context) error {
			dir := filepath.Join(s.Dir, fmt.Sprintf("%04d", n))
			first, err := s.one(ctx, schedule, dir, func() bool { return more(n) }, nil)
			if first != nil && err == nil {
				_, err = s.one(ctx, schedule, dir+"-again", nil, first)
			}
			return err
		}
	})
	return s.found, err
}

// alone reports a schedule that needs the servers for itself. Tickets are on time beside a full flood, but
// not beside other schedules too.
func alone(s scenarios.Schedule) bool {
	return s.Marketing >= fullFlood || s.WholeCampaign || s.Exclusive()
}

// one runs a schedule if it is still wanted, and records the result. If that has no verdict, it returns
// why, and the caller passes this as first to repeat the schedule. Then it runs alone in any case,
// and undecided counts as a failure.
func (s *Search) one(ctx context.Context, schedule scenarios.Schedule, dir string, wanted func() bool, first *verify.Finding) (undecided *verify.Finding, err error) {
	again := first != nil
	if again || alone(schedule) {
		s.machine.Lock()
		defer s.machine.Unlock()
	} else {
		s.machine.RLock()
		defer s.machine.RUnlock()
		s.awaitTurn(ctx)
	}
	if isLate := !again && !wanted(); isLate || ctx.Err() != nil {
		return nil, nil
	}
	result, err := s.execute(ctx, schedule, dir)
	switch {
	case err != nil:
		return nil, err
	case ctx.Err() != nil:
		return nil, os.RemoveAll(dir) // cut short
	}
	evidenceDir := filepath.Join(dir, result.Dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	isOwnTarget := schedule.Monolith == s.Monolith // the coverage and the faults that were tried are those of one target
	// Without a history the verdict is a harness error.
	if h, err := evidence.Load(filepath.Join(evidenceDir, evidence.FileName)); err == nil && isOwnTarget {
		s.Coverage.add(h)
		if err := writeJSON(s.CoverageFile, s.Coverage); err != nil {
			return nil, err
		}
	}
	p := &s.progress
	p.Schedules, p.Emails, p.Faults = p.Schedules+1, p.Emails+result.Counts.Confirmed, p.Faults+len(schedule.Faults)
	if result.Counts.Campaign != nil {
		p.Emails += result.Counts.Campaign.Confirmed
	}
	if !again {
		p.GroupsLeft = max(0, p.GroupsLeft-1)
	}
	p.Visited, p.Of = s.Coverage.Visited(s.Monolith)
	if isOwnTarget {
		s.noteTried(result.Faults)
	}
	switch {
	case failure(&result, "", again):
		err = errFound
		p.Outcomes = p.Outcomes.Plus(result.Outcomes).Plus(result.Marketing)
		if s.found == nil {
			s.found = &Found{Schedule: schedule, Result: result, Dir: evidenceDir, Failed: 1, Runs: 1}
		}
	case result.Verdict == verify.Pass:
		p.survived += len(schedule.Faults)
		p.Outcomes = p.Outcomes.Plus(result.Outcomes).Plus(result.Marketing)
		err = os.RemoveAll(dir)
	case idle(&result):
		p.Idle++
		err = os.RemoveAll(dir)
	default:
		undecided = &result.Findings[0]
		p.Undecided++
		p.Last = fmt.Sprintf("%s: %s: %s", dir, result.Verdict, result.Findings[0].Text)
		if s.undecided = append(s.undecided, dir); len(s.undecided) > keptUndecided {
			err = os.RemoveAll(s.undecided[0])
			s.undecided = s.undecided[1:]
		}
		if again {
			p.twice = result.Verdict
		}
		if p.twice == verify.HarnessError { // the servers may be broken
			err = errors.New(p.Last)
			if again && s.broken == nil && broke(&result) {
				s.broken = &Found{Schedule: schedule, Result: result, Dir: evidenceDir, Failed: 1, Runs: 1}
			}
		}
	}
	s.noteRun(filepath.Base(dir), schedule, result.Verdict)
	if again {
		s.repeated = append(s.repeated, reports.Repeated{Schedule: strings.TrimSuffix(filepath.Base(dir), "-again"), First: *first, Alone: result.Verdict})
	}
	if s.Progress != nil {
		s.Progress(*p)
	}
	return undecided, err
}

func (s *Search) awaitTurn(ctx context.Context) {
	s.mu.Lock()
	wait := max(0, time.Until(s.nextStart))
	s.nextStart = time.Now().Add(wait + s.Apart)
	s.mu.Unlock()
	sleep.For(ctx, wait)
}

// assurance is the check that a run can prove something.
const assurance = "assurance"

// broken reports a missing witness of a fault that always has one: a process did not end
// properly, or marketing was not accepted.
func broken(r *reports.Scenario) bool {
	return slices.ContainsFunc(r.Faults, func(f reports.FaultResult) bool {
		return f.Witness == "" && certain(f.Name)
	})
}

// idle reports a run that proves nothing because a fault met no email.
func idle(r *reports.Scenario) bool {
	return r.Verdict == verify.Invalid && !broken(r) &&
		!slices.ContainsFunc(r.Faults, func(f reports.FaultResult) bool { return f.Outcome == evidence.Indeterminate }) &&
		slices.ContainsFunc(r.Faults, func(f reports.FaultResult) bool { return f.Witness == "" }) &&
		!slices.ContainsFunc(r.Findings, func(f verify.Finding) bool { return f.Invariant != assurance })
}

// failure reports whether the run fails this check ("" for any), and moves that finding to the
// front. With strict, a system that does not become idle fails too, and so does a broken fault.
// Both are missed time limits, so the machine must have been able to decide.
func failure(r *reports.Scenario, check string, strict bool) bool {
	strict = strict && r.Machine == ""
	at := slices.IndexFunc(r.Findings, func(f verify.Finding) bool {
		return (check == "" || f.Invariant == check) &&
			(f.Verdict == verify.Fail || strict && (f.Verdict == verify.Undecided || f.Invariant == assurance && broken(r)))
	})
	if at < 0 {
		return false
	}
	breach := slices.IndexFunc(r.Findings, func(f verify.Finding) bool { return f.Verdict == verify.Fail && !f.Limit })
	if check == "" && breach >= 0 { // it matters more than a missed time limit
		at = breach
	}
	r.Findings[0], r.Findings[at] = r.Findings[at], r.Findings[0]
	r.Findings[0].Limit = r.Findings[0].Limit || r.Findings[0].Verdict != verify.Fail
	r.Verdict, r.Findings[0].Verdict = verify.Fail, verify.Fail
	return true
}

// broke reports an error of the harness, and moves that finding to the front.
func broke(r *reports.Scenario) bool {
	at := slices.IndexFunc(r.Findings, func(f verify.Finding) bool { return f.Verdict == verify.HarnessError })
	if at > 0 {
		r.Findings[0], r.Findings[at] = r.Findings[at], r.Findings[0]
	}
	return at >= 0
}

// run runs one schedule and saves it beside its evidence.
func run(ctx context.Context, on scenarios.Launcher, schedule scenarios.Schedule, dir string) (reports.Scenario, error) {
	scenario, err := schedule.Scenario("schedule")
	if err != nil {
		return reports.Scenario{}, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return reports.Scenario{}, fmt.Errorf("folder of a schedule: %w", err)
	}
	if err := writeJSON(filepath.Join(dir, FileName), schedule); err != nil {
		return reports.Scenario{}, err
	}
	runner := scenarios.Runner{
		Launcher: on, Dir: dir, Seed: schedule.Seed, Clock: evidence.Now, EndStalled: true,
		Again: func(...string) string { return "" }, Watch: silent{},
	}
	sum, err := runner.Run(ctx, []scenarios.Scenario{scenario})
	switch {
	case ctx.Err() != nil:
		return reports.Scenario{}, nil // whoever stopped it knows why
	case err != nil:
		return reports.Scenario{}, err
	case len(sum.Scenarios) == 0:
		return reports.Scenario{}, errors.New("the schedule was not run")
	}
	return sum.Scenarios[0], nil
}

// FileName of a schedule, beside its evidence.
const FileName = scenarios.ScheduleFile

// silent watches nothing: many schedules run at a time.
type silent struct{}

func (silent) Begin(int, int, scenarios.Scenario, scenarios.Variant) {}
func (silent) Status(scenarios.Status)                               {}
func (silent) Done(reports.Scenario)                                 {}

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
	if f.Schedule.Reconcile == scenarios.ByPostfixLog {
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
