package apptest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/judge"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/trial"
	"mailproof/apptest/usage"
	"mailproof/harness/verify"
)

// Jobs says how [RunJobs] runs faults side by side.
type Jobs struct {
	// Most faults at the same time; 0 chooses by what the runs without a fault needed.
	Most int
	// Say gets a sentence on how the faults are run.
	Say func(text string)
}

// Run runs the whole test in this process, one fault at a time. After an error, the result holds
// the faults that were evaluated.
func Run(ctx context.Context, c Config) (result.Application, error) { return inProcess(c).run(ctx) }

func inProcess(c Config) *scheduler {
	t := &scheduler{Config: c, Jobs: Jobs{Most: 1, Say: c.Progress}}
	t.newRunner = func(services string, _ bool) (parallel.Runner, error) {
		return parallel.NewLocal(c.Config, services), nil
	}
	return t
}

// RunJobs is [Run] with faults side by side. Each job is a copy of this program with the same
// arguments, and has a network and services of its own: see [parallel.IsJob].
func RunJobs(ctx context.Context, c Config, jobs Jobs) (result.Application, error) {
	return inJobs(c, jobs).run(ctx)
}

func inJobs(c Config, jobs Jobs) *scheduler {
	t := &scheduler{Config: c, Jobs: jobs, load: new(usage.Meter).Read}
	t.newRunner = func(services string, beside bool) (parallel.Runner, error) {
		return parallel.StartJob(parallel.JobSettings{Dir: c.Dir, Seed: c.Seed, Services: services, Beside: beside})
	}
	return t
}

// scheduler decides when each fault of a test runs.
type scheduler struct {
	Config
	Jobs
	newRunner func(services string, beside bool) (parallel.Runner, error)
	load      func() usage.Load // since the last call
	admission parallel.Admission

	first     parallel.Runner // has the runs that nothing may disturb
	chosen    []trial.Fault
	learned   record.Learned
	copies    snapshot.Store // first has them
	records   map[string]record.Record
	repeats   map[string]*repeat
	failed    bool           // a confirmed finding that the baseline does not accept
	budget    *budget        // nil unless the test is a quick one
	leftOut   []string       // faults for which it lacks the time
	most      int            // runs at the same time
	said      sync.Map       // the notices
	single    sync.WaitGroup // the run with a single order, if it runs beside the second
	singleRun *record.Record
}

func (s *scheduler) run(ctx context.Context) (res result.Application, err error) {
	began := time.Now()
	defer func() { res.Seconds = time.Since(began).Seconds() }()
	res = result.Application{Seed: s.Seed, Verdict: verify.HarnessError}
	chosen, err := choose(s.Only)
	if err == nil {
		chosen, err = offered(chosen, s.File, s.Only)
	}
	if err != nil {
		return res, err
	}
	if s.first, err = s.newRunner("services", false); err != nil {
		return res, err
	}
	defer func() {
		if err = errors.Join(err, s.first.Close()); err != nil && ctx.Err() == nil {
			res.Verdict = verify.Worse(res.Verdict, verify.HarnessError)
			res.Summary = strings.TrimSpace("The test ended with an error. " + res.Summary)
		}
	}()
	s.Begin("no fault", "two runs, to learn which emails the application sends")
	needed, err := s.learn(ctx, s.Most == 0 && s.countRuns(chosen) > 1)
	if err != nil {
		return res, err
	}
	if s.Quick {
		chosen, s.learned.Inapplicable = s.applicable(chosen, s.learned)
	}
	baseline := s.Baseline
	if s.UpdateBaseline != nil { // so that the faults run
		s.learned.Baseline = nil
		baseline = slices.Concat(baseline, judge.Baseline(s.learned, nil))
	}
	if err := s.judgeWith(baseline); err != nil {
		return res, err
	}
	res = judge.Conclude(s.learned, nil)
	for _, finding := range res.Faults {
		s.Done(finding)
	}
	if judge.BlocksFaults(res) {
		res.NotTested = append(res.NotTested, "any fault (first fix what is wrong without one)")
		if s.interim != nil {
			s.interim(Interim{Result: res, Last: true})
		}
		return res, nil
	}
	s.chosen = chosen
	s.records = map[string]record.Record{}
	s.repeats = map[string]*repeat{}
	s.most = 1
	s.failed = res.Verdict == verify.Fail
	if s.Quick {
		faultFree := time.Duration(needed.Seconds * float64(time.Second))
		s.budget = &budget{end: began.Add(s.quickTime), faultFree: faultFree, within: s.File.Within, baseline: s.Baseline, workload: s.File.Order == ""}
	}
	s.admission.CPU = time.Duration(needed.CPU * float64(time.Second))
	s.reportInterim()
	err = s.runFaults(ctx, chosen, s.jobsFor(chosen, needed))
	if err == nil && ctx.Err() == nil && s.UpdateBaseline != nil {
		err = s.update(chosen)
	}
	if err == nil && ctx.Err() == nil && s.budget != nil {
		s.learned.Notes = append(s.learned.Notes, s.quickNote())
		err = record.Save(filepath.Join(s.Dir, record.LearnedFile), s.learned)
	}
	res = s.conclude(chosen)
	if ctx.Err() != nil {
		res.Verdict = verify.Worse(res.Verdict, verify.Undecided)
		err = context.Cause(ctx)
	}
	return res, err
}

// judgeWith saves the baseline with the evidence, so that [Check] agrees.
func (s *scheduler) judgeWith(baseline []record.Known) error {
	s.learned.Baseline = baseline
	return record.Save(filepath.Join(s.Dir, record.LearnedFile), s.learned)
}

// update accepts the findings of this test.
func (s *scheduler) update(faults []trial.Fault) error {
	var records []record.Record
	for _, f := range faults {
		records = append(records, s.records[f.Name])
	}
	before := s.learned
	before.Baseline = s.Baseline
	entries := judge.Baseline(before, records)
	if err := s.UpdateBaseline(entries); err != nil {
		return err
	}
	return s.judgeWith(entries)
}

// report passes the progress of a run on, or says a notice, each only once.
func (s *scheduler) report(text string, progress func(string)) {
	if sentence, ok := strings.CutPrefix(text, trial.Notice); !ok {
		progress(text)
	} else if _, said := s.said.LoadOrStore(sentence, true); !said {
		s.Say(sentence)
	}
}

// jobsFor chooses how many of the faults run at the same time, and says it.
func (s *scheduler) jobsFor(faults []trial.Fault, needed parallel.Cost) int {
	runs := s.countRuns(faults)
	if s.Most > 0 || runs == 1 {
		return min(runs, max(1, s.Most))
	}
	n, why := needed.Jobs(runs, runtime.GOMAXPROCS(0), parallel.FreeMemory())
	planned := fmt.Sprintf("%d faults", len(faults))
	if len(faults) == 1 {
		planned = fmt.Sprintf("%d runs", runs)
	}
	if s.budget != nil {
		planned = "up to " + planned
	}
	switch n {
	case runs:
		s.Say(planned + ", in parallel as far as the CPU allows")
	case 1:
		s.Say(fmt.Sprintf("%s, one at a time: %s (--jobs changes it)", planned, why))
	default:
		s.Say(fmt.Sprintf("%s, at most %d in parallel: %s (--jobs changes it)", planned, n, why))
	}
	return n
}

// runFaults runs them side by side, then the repeats in the same way, and then one at a time those that are left.
func (s *scheduler) runFaults(ctx context.Context, faults []trial.Fault, jobs int) error {
	faults = byPriority(faults)
	var ended error
	if jobs > 1 {
		pool := parallel.Pool{Start: s.newRunner}
		s.sideBySide(ctx, faults, jobs, &pool)
		if again := s.repeatsBeside(faults); len(again) > 1 {
			s.sideBySide(ctx, again, jobs, &pool)
		}
		ended = pool.Close()
	}
	for _, f := range faults {
		if ctx.Err() != nil {
			break
		}
		ended = errors.Join(ended, s.skipRepeats(faults, nil))
		if s.settled(f) || s.lacksTime(f, false) {
			continue
		}
		if err := s.runAlone(ctx, f); err != nil {
			return errors.Join(fmt.Errorf("fault %s: %w", f.Name, err), ended)
		}
	}
	return ended
}

// settled reports whether a fault needs no further run.
func (s *scheduler) settled(f trial.Fault) bool {
	_, done := s.records[f.Name]
	return done || slices.Contains(s.leftOut, f.Name)
}

func (s *scheduler) runAlone(ctx context.Context, f trial.Fault) error {
	if planned := s.repeats[f.Name]; planned != nil {
		planned.alone = true
		s.Say(fmt.Sprintf("%s runs again, alone: %s", f.Name, planned.why))
	}
	s.Begin(f.Name, f.Text)
	noteEnd := s.budget.begin(f)
	o := s.first.Do(ctx, parallel.Task{Fault: f.Name, Learned: s.learned, Snapshots: s.copies}, func(text string) { s.report(text, s.Progress) })
	noteEnd(o)
	if o.Err != nil || ctx.Err() != nil {
		return o.Err
	}
	return s.keepRun(f, o.Record)
}

func (s *scheduler) keep(f trial.Fault, saved record.Record) {
	s.records[f.Name] = saved
	res := judge.Judge(s.learned, saved)
	if res.Verdict == verify.Fail {
		s.failed = true
	}
	s.Done(res)
	s.reportInterim()
}

// reportInterim never reports a pass while a fault is left.
func (s *scheduler) reportInterim() {
	if s.interim == nil {
		return
	}
	now := Interim{Result: s.conclude(s.chosen), Last: len(s.records)+len(s.leftOut) == len(s.chosen)}
	if !now.Last {
		now.Result.Verdict = verify.Worse(now.Result.Verdict, verify.Undecided)
	}
	s.interim(now)
}

// conclude judges the faults that have a record, in their usual order.
func (s *scheduler) conclude(faults []trial.Fault) result.Application {
	var records []record.Record
	var left []string
	for _, f := range faults {
		if saved, ok := s.records[f.Name]; ok {
			records = append(records, saved)
		} else if !slices.Contains(s.leftOut, f.Name) {
			left = append(left, f.Name)
		}
	}
	res := judge.Conclude(s.learned, records)
	for i, f := range res.Faults {
		if planned := s.repeats[f.Name]; planned != nil && planned.alone {
			res.Faults[i].Alone = planned.why
		}
	}
	res.Unfinished = left
	if len(left) > 0 {
		unfinished := fmt.Sprintf("%d of %d faults (the test ended early): %s", len(left), len(faults), strings.Join(left, ", "))
		res.NotTested = append(res.NotTested, unfinished)
	}
	res.Jobs = s.most
	return res
}
