package experiment

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/trial"
)

// requiredOutage is what all emails must survive if the file sets no outage.
const requiredOutage = time.Hour

// tryRequiredOutage follows the run of the default outage, whose steps are too coarse to show when the application gives
// up. It returns the run of [requiredOutage] if that loses an email, and otherwise the first one.
func (e *experiment) tryRequiredOutage(ctx context.Context, f *trial.Fault, first *facts.Record) (*facts.Record, error) {
	if first.LongOutage == nil || first.LongOutage.Required {
		return first, nil
	}
	seen := e.Model.Read(first)
	missing := len(seen.Missing())+len(seen.MissedReminders()) > 0
	skippedRetries := first.LongOutage.Rounds > pace.NoteRetries
	if !missing && !skippedRetries {
		return first, nil
	}
	e.Progress("runs again, with an outage of " + judge.About(requiredOutage))
	strict := *e
	strict.Model = e.Model.WithOutage(requiredOutage)
	strict.GaveUpBefore = judge.GaveUpInOutage(e.Model, first)
	run := func() (*facts.Record, error) { return strict.runAroundClash(ctx, f, pace.Hurried) }
	return e.runAgain(f, first, run, func(second *facts.Record) *facts.Record {
		if judge.GaveUpInOutage(e.Model, second) {
			return second
		}
		return first
	})
}

// runAroundClash runs [facts.LongOutage]. No other run gives libfaketime to order, so none has shown whether the two
// work together. After a clash the run begins again, and customers order only while both clocks agree.
func (e *experiment) runAroundClash(ctx context.Context, f *trial.Fault, how pace.Manner) (*facts.Record, error) {
	run := func(ctx context.Context) (*facts.Record, error) { return e.runInSupply(ctx, f, how) }
	r, err := trial.UnlessClash(ctx, filepath.Join(e.Dir, f.Folder()), run)
	if !errors.Is(err, trial.ErrClash) {
		return r, err
	}
	e.OrdersLackClock = true
	r, err = run(ctx)
	if err != nil {
		return nil, err
	}
	r.NoMoreOrders = trial.ErrClash.Error()
	r.Notes = append(r.Notes, "In a first run, libfaketime clashed with another library. "+
		"The fault was run again without libfaketime for order, so nobody ordered after the clock had been moved.")
	return r, nil
}
