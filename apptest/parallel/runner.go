// Package parallel lets trials run side by side. Each [Job] is a copy of this program with a network and services of
// its own. A [Pool] keeps jobs for the next fault, and [Admission] says when the machine has room for one more.
package parallel

import (
	"context"
	"encoding/json"
	"path/filepath"

	"mailproof/apptest/application"
	"mailproof/apptest/experiment"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/learn"
	"mailproof/apptest/record"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/trial"
)

// Runner has services of its own, and runs one task after another with them.
type Runner interface {
	Do(ctx context.Context, t Task, progress func(string)) Outcome
	Close() error
}

// Task is the runs without a fault, or the run with one.
type Task struct {
	Fault     string // "" for none
	Learned   record.Learned
	Snapshots snapshot.Store // of the runs without a fault, which get only its Cache
	// Schedule is nil for a fault of the catalogue. Otherwise Fault names the folder of the run.
	Schedule *record.Schedule
	// Service is set for the member of a team.
	Service string
	// Customer is set for the single order of one of [learn.OtherKinds].
	Customer int
}

// Outcome of a task.
type Outcome struct {
	Progress    string // not "": the task goes on
	Learned     record.Learned
	Snapshots   snapshot.Store
	Record      record.Record
	Error       string
	NotTestable bool
	Err         error `json:"-"` // crosses the pipe of a job as Error and NotTestable
}

// Progress that means more than it shows.
const (
	// ServicesStarted is said when a runner begins its first task.
	ServicesStarted = "services have started"
	// AloneIsDue follows the first fault-free run. Behind it stands the task of the single order, as JSON.
	AloneIsDue = "alone: "
)

// Local works in this process.
type Local struct {
	config   trial.Config
	services string // folder of their logs
	machine  *application.Machine
	progress func(string) // of the current task
	beside   bool         // other runners work at the same time
}

// NewLocal returns a runner whose services log to this folder below c.Dir.
func NewLocal(c trial.Config, services string) *Local { return &Local{config: c, services: services} }

// Do starts the services with the first task.
func (r *Local) Do(ctx context.Context, t Task, progress func(string)) (o Outcome) {
	c := r.config
	c.Progress, r.progress = progress, progress
	if r.machine == nil {
		r.machine, o.Err = application.Open(ctx, c.File, filepath.Join(c.Dir, r.services), func(service, state string) { r.progress(service + " " + state) })
		if o.Err != nil {
			r.machine = nil
			return o
		}
		progress(ServicesStarted)
	}
	say := func(text string) { progress(trial.Notice + text) }
	if t.Fault == "" {
		r.machine.Snapshots.Cache, r.machine.Snapshots.Say = t.Snapshots.Cache, say
		return r.learn(ctx, c)
	}
	store := &r.machine.Snapshots
	*store, store.Say = t.Snapshots, say
	if t.Customer > 0 {
		return Outcome{Record: learn.OtherSingleOrder(ctx, c, r.machine, t.Learned, t.Customer)}
	}
	if t.Fault == facts.SingleOrder {
		return Outcome{Record: learn.SingleOrder(ctx, c, r.machine, t.Learned)}
	}
	f := trial.FaultOf(faults.Of(t.Fault))
	if t.Schedule != nil {
		c.Seed = t.Schedule.Seed
		f = trial.FaultOfSchedule(*t.Schedule, t.Fault)
	}
	o.Record, o.Err = r.run(ctx, c, t, f)
	repeatedAlone := r.beside && o.Err != nil
	if store.Prepared != nil && !store.Insisted && !repeatedAlone && ctx.Err() == nil && o.neverWorked() {
		say(t.Fault + " runs again, with prepare: nothing worked in a run from its snapshot")
		store.Prepared = nil
		o.Record, o.Err = r.run(ctx, c, t, f)
	}
	return o
}

func (r *Local) run(ctx context.Context, c trial.Config, t Task, f trial.Fault) (record.Record, error) {
	if t.Service != "" {
		return experiment.RunService(ctx, c, r.machine, t.Learned, f, t.Service)
	}
	return experiment.Run(ctx, c, r.machine, t.Learned, f)
}

// learn makes the fault-free runs.
func (r *Local) learn(ctx context.Context, c trial.Config) (o Outcome) {
	afterFirstRun := func(first record.Learned) {
		// Without this message, the run is made afterwards.
		encoded, _ := json.Marshal(Task{Fault: facts.SingleOrder, Learned: first, Snapshots: r.machine.Snapshots})
		c.Progress(AloneIsDue + string(encoded))
	}
	o.Learned, o.Err = learn.Run(ctx, c, r.machine, afterFirstRun)
	o.Snapshots = r.machine.Snapshots
	return o
}

// neverWorked reports whether a run looks as it would if the copy from which it began were stale.
func (o Outcome) neverWorked() bool {
	r := facts.Record(o.Record)
	return o.Err != nil || !r.Inapplicable && len(r.Rows) == 0 && r.NothingOrdered()
}

// Close ends the services.
func (r *Local) Close() error {
	if r.machine == nil {
		return nil
	}
	return r.machine.Close(context.Background())
}
