package experiment

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// maxFreshCopies is how often a fault goes on after the application has stopped sending.
const maxFreshCopies = 3

// continueAfterStops breaks on fresh copies the steps and services that a stop has hidden, and adds these runs to the first.
func (e *experiment) continueAfterStops(ctx context.Context, f trial.Fault, first *facts.Record) error {
	for last := first; f.Fresh < maxFreshCopies; {
		var more bool
		f.Settled, more = judge.Settle(e.Model, last, f.Settled)
		if !more {
			break
		}
		f.Fresh++
		e.Progress("the sending has stopped: goes on with a fresh copy")
		next, err := e.runToVerdict(ctx, &f)
		if err != nil {
			return err
		}
		if next.Skipped != "" || next.Breaks == nil {
			first.Seconds += next.Seconds
			break
		}
		// What the fresh copy has tried, or has left untried for its own reason, is no gap of the run before.
		last.Breaks.Cases = slices.DeleteFunc(last.Breaks.Cases, func(c faults.Case) bool {
			same := func(again faults.Case) bool { return again.Label == c.Label && again.Rejected == c.Rejected }
			return c.Untried != "" && slices.ContainsFunc(next.Breaks.Cases, same)
		})
		first.Continued = append(first.Continued, record.Record(*next))
		last = next
	}
	if n := len(first.Continued); n > 0 {
		first.Notes = append(first.Notes, fmt.Sprintf("The application stopped sending, so the fault went on with a fresh copy of it. Fresh copies: %d of at most %d.", n, maxFreshCopies))
	}
	return nil
}

// continueAfterStoring adds the run of a fault at its second moment, [faults.Kind.AfterStoring]. That needs a fresh copy:
// the first moment may have left a sender that waits for a lease, or a workload of which no email is left.
func (e *experiment) continueAfterStoring(ctx context.Context, f trial.Fault, first *facts.Record) error {
	tookEffect := first.Skipped == "" && first.Witness != ""
	if f.Kind.AfterStoring == nil || !tookEffect {
		return nil
	}
	f.Kind.Make = f.Kind.AfterStoring
	f.Dir = filepath.Join(f.Name, record.AfterStoringFolder)
	e.Progress("goes on with a fresh copy, for the moment after an email is stored")
	second, err := e.runToVerdict(ctx, &f)
	if err != nil {
		return err
	}
	if second.Witness != "" {
		second.Witness = "after the email was stored: " + second.Witness
	}
	first.Continued = append(first.Continued, record.Record(*second))
	return nil
}
