package experiment

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// A long fault gives each service a run of its own. The waits can then overlap, and a finding has only one outage
// before it. The record of the first service has the others in Continued.

// ServicesOf lists the services that get a run each, none for a fault that has a single run.
func ServicesOf(c trial.Config, f trial.Fault, l record.Learned) []string {
	if f.Traits().Outage == 0 {
		return nil
	}
	return facts.Filter(slices.Concat(c.File.Services, l.Servers), func(name string) bool { return c.Step == "" || c.Step == name })
}

// runEachService makes the runs one after the other. Package parallel can make them side by side.
func runEachService(ctx context.Context, c trial.Config, m *application.Machine, l record.Learned, f trial.Fault, services []string) (record.Record, error) {
	var runs []record.Record
	for _, service := range services {
		r, err := RunService(ctx, c, m, l, f, service)
		if err != nil {
			return record.Record{}, err
		}
		runs = append(runs, r)
	}
	return SaveTogether(c, l, runs)
}

// RunService does not save its record.
func RunService(ctx context.Context, c trial.Config, m *application.Machine, l record.Learned, f trial.Fault, service string) (record.Record, error) {
	if len(ServicesOf(c, f, l)) > 1 {
		f.Dir = filepath.Join(f.Name, service)
	}
	e := newExperiment(c, m, l)
	e.Step = service
	e.Backoff = cmp.Or(c.LongFault, f.Traits().Outage)
	e.File.Within += e.Backoff
	e.Model = e.Model.WithBackoff(e.Backoff)
	r, err := e.runToVerdict(ctx, &f)
	if err != nil {
		return record.Record{}, err
	}
	err = newExperiment(c, m, l).addRetryControl(ctx, r, f.Folder())
	return record.Record(*r), err
}

func SaveTogether(c trial.Config, l record.Learned, runs []record.Record) (record.Record, error) {
	first := runs[0]
	first.Continued = runs[1:]
	return first, save(c, l, first)
}
