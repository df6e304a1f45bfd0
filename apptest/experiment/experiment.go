// Package experiment makes all the trials that the verdict on one fault needs: the first, its repeats on a clock that
// waits, its continuations on fresh copies of the application, and controls without the fault. It saves them as one record.
package experiment

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// Run runs the application with one fault on a fresh system, and saves the record in the
// fault's folder below c.Dir. A machine has one clock, so it takes one run at a time.
func Run(ctx context.Context, c trial.Config, m *application.Machine, l record.Learned, f trial.Fault) (record.Record, error) {
	if why := Unbreakable(c, f, l); why != "" {
		return withoutRun(c, f, why)
	}
	if services := ServicesOf(c, f, l); len(services) > 0 {
		return runEachService(ctx, c, m, l, f, services)
	}
	e := newExperiment(c, m, l)
	r, err := e.runToVerdict(ctx, &f)
	if err == nil {
		err = e.continueAfterStops(ctx, f, r)
	}
	if err == nil {
		err = e.continueAfterStoring(ctx, f, r)
	}
	if err != nil {
		return record.Record{}, err
	}
	return record.Record(*r), save(c, l, record.Record(*r))
}

// save writes the record of a fault into its folder.
func save(c trial.Config, l record.Learned, r record.Record) error {
	return errors.Join(record.Save(filepath.Join(c.Dir, r.Fault, record.RecordFile), r),
		record.Save(filepath.Join(c.Dir, r.Fault, "exemptions.json"), judge.Exempted(l, r)))
}

// experiment is the trials of one fault. What one of them shows may change the plan of the next.
type experiment struct{ trial.Plan }

func newExperiment(c trial.Config, m *application.Machine, l record.Learned) *experiment {
	return &experiment{trial.NewPlan(c, m, l)}
}

// run makes one trial.
func (e *experiment) run(ctx context.Context, f *trial.Fault, how pace.Manner) (*facts.Record, error) {
	res, err := trial.Run(ctx, e.Plan, f, how)
	return res.Record, err
}

// standMargin is added to the time that a duplicate took in the first run.
const standMargin = 10 * time.Second

// runToVerdict runs a fault, and whatever else its verdict needs.
func (e *experiment) runToVerdict(ctx context.Context, f *trial.Fault) (*facts.Record, error) {
	e.Stand = 0
	run := e.runInSupply
	if f.Name == facts.LongOutage {
		run = e.runAroundClash
	}
	r, err := run(ctx, f, pace.Hurried)
	if err == nil {
		r, err = e.tryRequiredOutage(ctx, f, r)
	}
	if err != nil {
		return nil, err
	}
	after, duplicate := facts.DuplicateAfterStep(e.Model.Read(r))
	if duplicate {
		e.Stand = max(after+standMargin, min(e.File.Within, facts.RealEnd))
	}
	if r.Skipped == "" && r.LongOutage == nil && (duplicate || facts.LateByStep(e.Model.Read(r))) {
		e.Progress("runs again, and waits before the clock is moved")
		r, err = e.repeat(ctx, f, r, pace.Patient)
	} else if judge.ClockMayHaveExpired(e.Model, r) {
		e.Progress("runs again, and waits before the clock is moved")
		r, err = e.repeat(ctx, f, r, pace.Wary)
	}
	if err == nil {
		err = e.measureLifetimes(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	r.Command = e.Again(f.Name)
	return r, nil
}

// repeat runs a fault again, patiently.
func (e *experiment) repeat(ctx context.Context, f *trial.Fault, first *facts.Record, how pace.Manner) (*facts.Record, error) {
	run := func() (*facts.Record, error) { return e.runInSupply(ctx, f, how) }
	return e.runAgain(f, first, run, func(second *facts.Record) *facts.Record { return judge.Counting(e.Model, first, second) })
}

// runAgain returns the one of two runs that counts, and leaves its logs in the fault's folder.
func (e *experiment) runAgain(f *trial.Fault, first *facts.Record, run func() (*facts.Record, error), counting func(second *facts.Record) *facts.Record) (*facts.Record, error) {
	dir := filepath.Join(e.Dir, f.Folder())
	aside := dir + ".first"
	if err := errors.Join(trial.PutAside(aside), os.Rename(dir, aside)); err != nil {
		return nil, application.OfHarness(err)
	}
	second, err := run()
	if err != nil {
		return nil, err
	}
	r := counting(second)
	r.Seconds = first.Seconds + second.Seconds
	if r == first {
		err = errors.Join(trial.PutAside(dir), os.Rename(aside, dir))
	}
	return r, application.OfHarness(err)
}
