package experiment

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// A control is a further trial that shows whether the application does the same without the fault.

// runInSupply is [experiment.run]. If the last customers of the run got nothing, a fault-free run with as many orders
// shows whether the application has them. If it does not, the fault is run again without them.
func (e *experiment) runInSupply(ctx context.Context, f *trial.Fault, how pace.Manner) (*facts.Record, error) {
	first, err := e.run(ctx, f, how)
	if err != nil {
		return nil, err
	}
	unproven := e.Model.UnprovenCustomers(first)
	if len(unproven) == 0 {
		return first, nil
	}
	n := application.Number(unproven[0].Email)
	e.Progress(fmt.Sprintf("checks whether customer %d gets an email without a fault", n))
	wider := *e
	wider.File.Orders = n
	control, err := wider.run(ctx, &trial.Fault{Name: filepath.Join(cmp.Or(f.Dir, f.Name), "customers"), CountsCustomers: true}, pace.Hurried)
	if err != nil {
		return nil, err
	}
	first.Seconds += control.Seconds
	i := slices.IndexFunc(control.Orders, func(o record.Order) bool { return o.Email == unproven[0].Email })
	if i < 0 {
		return first, nil
	}
	why := trial.WhyNoCustomer(e.Model, control.Rows, control.Orders[i])
	if why == "" {
		return first, nil
	}
	e.Supply = trial.Supply{Max: n - 1, Why: why}
	second, err := e.runInSupply(ctx, f, how)
	if err == nil {
		second.Seconds += first.Seconds
	}
	return second, err
}

// measureLifetimes adds to a run how long its emails work without a fault, if its verdict depends on that.
func (e *experiment) measureLifetimes(ctx context.Context, r *facts.Record) error {
	probes := judge.Probes(e.Model, r)
	if len(probes) == 0 {
		return nil
	}
	control, err := e.run(ctx, &trial.Fault{Name: filepath.Join(r.Fault, "lifetime"), Probes: probes}, pace.Hurried)
	if err != nil {
		return err
	}
	r.Lifetimes = facts.MeasuredLifetimes(e.Model.Read(control))
	r.Seconds = r.Seconds + control.Seconds
	return nil
}

// addRetryControl completes a record whose probe has not arrived. If necessary it runs rejected-once, below folder, so
// that the verdict does not depend on which other faults were chosen.
func (e *experiment) addRetryControl(ctx context.Context, r *facts.Record, folder string) error {
	if !facts.ProbeMissing(e.Model.Read(r)) {
		return nil
	}
	if control, known := e.SavedRetryControl(); known {
		r.RetryProbe.Control = control
		return nil
	}
	e.Progress("checks whether a rejected email is retried without an outage")
	f := trial.RejectedOnce()
	f.Dir = filepath.Join(folder, f.Name)
	run, err := e.run(ctx, &f, pace.Hurried)
	if err != nil {
		return err
	}
	r.Seconds += run.Seconds
	r.RetryProbe.Control = facts.RetryControl(e.Model.Read(run))
	return nil
}
