package apptest

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

// A long fault gives each service a run of its own. The waits can then overlap, and a finding has only one outage
// before it. The record of the first service has the others in Continued.

// servicesOf lists the services that get a run each, none for a fault that has a single run.
func (c Config) servicesOf(f Fault, l record.Learned) []string {
	if f.traits().Outage == 0 {
		return nil
	}
	return facts.Filter(slices.Concat(c.File.Services, l.Servers), func(name string) bool { return c.Step == "" || c.Step == name })
}

// runEachService makes the runs one after the other. A [team] makes them side by side.
func runEachService(ctx context.Context, c Config, m *application.Machine, l record.Learned, f Fault, services []string) (record.Record, error) {
	var runs []record.Record
	for _, service := range services {
		r, err := runService(ctx, c, m, l, f, service)
		if err != nil {
			return record.Record{}, err
		}
		runs = append(runs, r)
	}
	return c.saveTogether(l, runs)
}

// runService does not save its record.
func runService(ctx context.Context, c Config, m *application.Machine, l record.Learned, f Fault, service string) (record.Record, error) {
	if len(c.servicesOf(f, l)) > 1 {
		f.dir = filepath.Join(f.Name, service)
	}
	t := newTester(c, m, l)
	t.Step = service
	t.backoff = cmp.Or(c.longFault, f.traits().Outage)
	t.File.Within += t.backoff
	t.model = t.model.WithBackoff(t.backoff)
	r, err := t.runToVerdict(ctx, &f)
	if err != nil {
		return record.Record{}, err
	}
	err = newTester(c, m, l).addRetryControl(ctx, r, f.folder())
	return record.Record(*r), err
}

func (c Config) saveTogether(l record.Learned, runs []record.Record) (record.Record, error) {
	first := runs[0]
	first.Continued = runs[1:]
	return first, c.save(l, first)
}
