package apptest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// Run runs the whole test. After an error, the result holds the faults that were evaluated.
func Run(ctx context.Context, c Config) (result reports.Application, err error) {
	began := time.Now()
	defer func() { result.Seconds = time.Since(began).Seconds() }()
	result = reports.Application{Seed: c.Seed, Verdict: verify.HarnessError}
	chosen, err := choose(c.Only)
	if err != nil {
		return result, err
	}
	machine, err := application.Open(ctx, c.File, filepath.Join(c.Dir, "services"), func(service, state string) { c.Progress(service + " " + state) })
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, machine.Close(context.WithoutCancel(ctx))) }()
	c.Begin("no fault", "two runs, to learn which emails the application sends")
	learned, err := Learn(ctx, c, machine)
	if err != nil {
		return result, err
	}
	var records []Record
	result = Conclude(learned, nil)
	for _, finding := range result.Faults {
		c.Done(finding)
	}
	if result.Verdict != verify.Pass { // what is wrong without a fault would be blamed on each fault
		return result, nil
	}
	for _, f := range chosen {
		c.Begin(f.Name, f.Text)
		record, err := RunFault(ctx, c, machine, learned, f)
		if ctx.Err() != nil {
			result.Verdict = verify.Worse(result.Verdict, verify.Undecided)
			return result, context.Cause(ctx)
		}
		if err != nil {
			result.Verdict = verify.Worse(result.Verdict, verify.HarnessError)
			return result, fmt.Errorf("fault %s: %w", f.Name, err)
		}
		records = append(records, record)
		result = Conclude(learned, records)
		c.Done(Judge(learned, record))
	}
	return result, nil
}
