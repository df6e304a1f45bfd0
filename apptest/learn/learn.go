// Package learn finds out what an application sends without a fault, and what it cannot work with, such as libfaketime.
// If its runs show nothing to expect, the error says what in mailproof.yaml may be the cause.
package learn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/trial"
	"mailproof/harness/verify"
)

// ErrNotTestable is returned if the runs without a fault do not show what to expect.
var ErrNotTestable = errors.New("the application cannot be tested yet")

// Run runs the application twice without a fault, and saves what it has learned in c.Dir. Between the two it calls
// afterFirstRun, from when on [SingleOrder] can run.
func Run(ctx context.Context, c trial.Config, m *application.Machine, afterFirstRun func(record.Learned)) (record.Learned, error) {
	s := &study{Config: c, machine: m, afterFirstRun: afterFirstRun}
	s.Learned = record.Learned{Format: record.Format, Seed: c.Seed, Settings: settingsOf(c.File), Plain: c.File.Plain, Clock: m.Clock != nil}
	m.Snapshots.Since = time.Now()
	err := s.study(ctx)
	m.Snapshots.Since = time.Time{}
	if err == nil {
		err = cmp.Or(judge.Unclear(s.Learned), judge.Unopenable(s.Learned))
	}
	if errors.Is(err, application.ErrHarness) {
		return record.Learned{}, err
	}
	if err != nil {
		return record.Learned{}, fmt.Errorf("%w: %w%s", ErrNotTestable, err, snapshotHint(m.Snapshots))
	}
	s.Equal = equalProcesses(s.programs, s.Learned)
	s.Servers, s.Baseline, s.OnlyStep = m.Servers(), c.Baseline, c.Step
	return s.Learned, record.Save(filepath.Join(c.Dir, record.LearnedFile), s.Learned)
}

// snapshotHint ends the error of an application that may fail because of its snapshot.
func snapshotHint(store snapshot.Store) string {
	switch {
	case store.Reused && store.Prepared != nil:
		return "\nprepare was not run. If its snapshot is stale, add --discard-snapshot"
	case store.Prepared != nil:
		return "\nThe databases were restarted after prepare, for its snapshot. If that is the cause, set prepare-each-run: yes"
	}
	return ""
}

// study is learning in progress.
type study struct {
	record.Learned
	Config        trial.Config
	machine       *application.Machine
	afterFirstRun func(record.Learned)
	keepsWrites   bool // see [trial.Plan.KeepsWrites]
	// programs are those of the last run.
	programs map[string]application.Program
}

func (s *study) study(ctx context.Context) error {
	first, err := s.first(ctx)
	if err != nil {
		return err
	}
	s.Runs = []record.Record{record.Record(*first)}
	m := facts.ModelOf(s.Learned)
	if m.CountMissing(first.Unswept()) > 0 {
		return s.watchLoss(ctx)
	}
	if judge.Unopenable(s.Learned) != nil {
		return nil
	}
	s.afterFirstRun(s.Learned)
	second, err := s.second(ctx)
	if err != nil {
		return err
	}
	if m.Fewer(first.Unswept(), second.Unswept()) { // the first run may have ended too early
		s.Notes = append(s.Notes, "The first fault-free run had fewer emails than the second, and was replaced by a third. It may have ended too early, or lost some.")
		first, s.Runs = second, []record.Record{record.Record(*second)}
		if second, err = s.run(ctx, 3); err != nil {
			return err
		}
	}
	s.Runs = []record.Record{record.Record(*first), record.Record(*second)}
	if judge.NeedsSmallSteps(facts.ModelOf(s.Learned)) {
		s.Config.Progress("a reminder came twice: runs again, with smaller steps of the clock")
		if second, err = s.run(ctx, 4); err != nil {
			return err
		}
		s.Runs[1] = record.Record(*second)
	}
	return nil
}

// watchLoss repeats a first run that has lost emails, if a proxy can show the statements near that loss. The second run
// replaces it only if it loses emails too.
func (s *study) watchLoss(ctx context.Context) error {
	if !slices.ContainsFunc(s.Config.File.Services, isDatabase) || judge.Conclude(s.Learned, nil).Verdict != verify.Fail {
		return nil // a second run would only wait as long again
	}
	s.Config.Progress("an email is missing: runs again, with a proxy that sees the statements")
	s.keepsWrites = true
	second, err := s.run(ctx, 2)
	if err != nil {
		return context.Cause(ctx) // the first run has its finding all the same
	}
	watched := s.Learned
	watched.Runs = []record.Record{record.Record(*second)}
	if facts.ModelOf(watched).CountMissing(second.Unswept()) > 0 {
		s.Runs = watched.Runs
		return nil
	}
	s.Notes = append(s.Notes, "A second fault-free run, with a proxy before the database, lost no email. So the loss depends on timing.")
	kinds := &s.Runs[0].WritesOfRepeat
	for _, write := range second.Writes {
		if write.From > second.Began && !slices.ContainsFunc(*kinds, func(known facts.Statement) bool { return known.Name == write.Name }) {
			*kinds = append(*kinds, write)
		}
	}
	return nil
}

func isDatabase(service string) bool {
	return service == application.Postgres || service == application.MySQL
}

// first makes the first run. It leaves out what the application turns out not to work with.
func (s *study) first(ctx context.Context) (*facts.Record, error) {
	r, err := s.runUnlessClash(ctx)
	for range 2 {
		if plainer := new(trial.NeedsPlainer); errors.As(err, plainer) {
			s.Plain = plainer.Plain
			r, err = s.runUnlessClash(ctx)
		}
	}
	if s.Plain.String() != s.Config.File.Plain.String() {
		s.Notes = append(s.Notes, s.Plain.String())
	}
	if err == nil || !s.hasClock() || errors.As(err, new(mismatch)) || errors.Is(err, application.ErrHarness) || errors.Is(err, snapshot.ErrPrepare) || ctx.Err() != nil {
		return r, err
	}
	return s.testClock(ctx, err)
}

// hasClock reports whether a command gets libfaketime. Only the processes and open do.
func (s *study) hasClock() bool { return s.Clock && (s.Settings.Processes || s.Settings.Open) }

// testClock finds out whether libfaketime made the first run fail: only if the application works without it, and then
// fails with it again.
func (s *study) testClock(ctx context.Context, failure error) (*facts.Record, error) {
	s.Config.Progress(trial.Notice + evidenceOf(failure) + "\nthe first run failed, and is repeated without libfaketime, in case that is the cause")
	s.Clock = false
	without, err := s.run(ctx, 1)
	if err != nil {
		if firstLine(err) != firstLine(failure) && !errors.Is(failure, trial.ErrClash) {
			err = fmt.Errorf("%w\n\nThe first run, with libfaketime, had failed too: %s", err, firstLine(failure))
		}
		return nil, err
	}
	if !errors.Is(failure, trial.ErrClash) {
		dir := filepath.Join(s.Config.Dir, facts.NoFault+"-1")
		if err := os.Rename(dir, dir+".real-time"); err != nil {
			return nil, application.OfHarness(err)
		}
		s.Clock = true
		with, err := s.runUnlessClash(ctx)
		if err == nil {
			s.Notes = append(s.Notes, "The first run failed, and worked when it was repeated: "+firstLine(failure))
		}
		if err == nil || errors.Is(err, application.ErrHarness) || ctx.Err() != nil {
			return with, err
		}
		s.Clock, failure = false, err
		if err := errors.Join(trial.PutAside(dir), os.Rename(dir+".real-time", dir)); err != nil {
			return nil, application.OfHarness(err)
		}
	}
	s.Notes = append(s.Notes, "The application did not work with libfaketime, so its clock is not moved. The error: "+firstLine(failure))
	return without, nil
}

func firstLine(err error) string { return facts.FirstLine(err.Error()) }

// second makes the second run. It is the first that begins from a new snapshot, and so the test of that.
func (s *study) second(ctx context.Context) (*facts.Record, error) {
	store := &s.machine.Snapshots
	r, err := s.run(ctx, 2)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		s.Config.Progress(trial.Notice + "the second run timed out, and is repeated: " + firstLine(err))
		s.Notes = append(s.Notes, "The second fault-free run timed out, and was repeated: "+firstLine(err))
		r, err = s.run(ctx, 2)
	}
	isNew := store.Prepared != nil && !store.Reused
	if err == nil || !isNew || store.Insisted || ctx.Err() != nil {
		return r, err
	}
	store.TurnOff("a run that began from its snapshot failed: " + firstLine(err))
	if err := store.Cache.Remove(); err != nil {
		return nil, application.OfHarness(err)
	}
	return s.run(ctx, 2)
}

// runUnlessClash makes a first run.
func (s *study) runUnlessClash(ctx context.Context) (*facts.Record, error) {
	dir := filepath.Join(s.Config.Dir, facts.NoFault+"-1")
	return trial.UnlessClash(ctx, dir, func(ctx context.Context) (*facts.Record, error) { return s.run(ctx, 1) })
}

// evidenceOf is the first paragraph of an error.
func evidenceOf(err error) string {
	evidence, _, _ := strings.Cut(err.Error(), "\n\n")
	return evidence
}

// run returns an error unless an email has arrived at a customer. The error first names the routes that the fake lacks.
func (s *study) run(ctx context.Context, n int) (_ *facts.Record, err error) {
	plan := trial.NewPlan(s.Config, s.machine, s.Learned)
	plan.KeepsWrites = s.keepsWrites
	res, err := trial.Run(ctx, plan, &trial.Fault{Name: fmt.Sprintf("%s-%d", facts.NoFault, n)}, pace.Learning)
	defer func() {
		if err != nil && len(res.UnknownRoutes) > 0 {
			err = fmt.Errorf("the application requested %q, which the fake does not have, and got 404.\nThen %w", strings.Join(res.UnknownRoutes, ", "), err)
		}
	}()
	if err != nil {
		return nil, err
	}
	r := res.Record
	s.programs = res.Programs
	said := strings.Join(res.Said, "\n\n")
	received := r.Recipients()
	switch refused := refusedAddress(r); {
	case len(received) == 0 && refused != "":
		return nil, mismatch{fmt.Errorf("%s The logs are in %s\n\n%s", refused, s.Config.Dir, said)}
	case r.WorkloadFailed != "":
		return nil, fmt.Errorf("the workload failed without a fault: %s\n\n%s", r.WorkloadFailed, said)
	case r.NothingOrdered():
		return nil, fmt.Errorf("no order succeeded without a fault. The first: %s\n\n%s", r.Orders[0].Failed, said)
	case len(received) == 0:
		return nil, fmt.Errorf("%s The logs are in %s\n\n%s", nothingArrived(r, s.Settings.Within), s.Config.Dir, said)
	case s.Settings.Expect && len(r.Listed) == 0:
		return nil, mismatch{noRecipient(res.Printed, r.Stored())}
	case allMissing(facts.ModelOf(record.Learned{Settings: s.Settings}).Read(r)):
		return r, mismatch{wrongCustomers(r, s.Config.File)}
	}
	return r, nil
}

// allMissing reports whether emails were promised, and none of them has arrived.
func allMissing(r *facts.Run) bool {
	return len(r.Deliveries) > 0 && len(r.Missing()) == len(r.Deliveries)
}

func settingsOf(f application.File) record.Settings {
	s := record.Settings{
		Allow: f.Allow, Quiet: f.Quiet, Within: f.Within, WithinWritten: f.WithinWritten, Open: f.Open != "",
		Order: f.Order != "", Expect: f.Expect != "", Pending: f.Pending != "", SameEmail: f.SameEmail != "",
		Processes: len(f.Processes) > 0 || f.Compose != "", Grace: f.Grace, Outage: f.Outage, FailedOrderIsVoid: f.FailedOrderIsVoid,
		LimitsQueuedTwice: true,
	}
	s.OnlyDatabases = len(f.Services) > 0 && len(facts.Filter(f.Services, isDatabase)) == len(f.Services)
	for _, p := range f.Processes {
		s.Again, s.Serves = max(s.Again, p.Again), s.Serves || p.Ready != ""
	}
	return s
}
