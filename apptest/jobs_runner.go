package apptest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/snapshot"
)

// runner has services of its own, and runs one task after another with them.
type runner interface {
	do(ctx context.Context, t task, progress func(string)) outcome
	close() error
}

// task is the runs without a fault, or the run with one.
type task struct {
	Fault     string // "" for none
	Learned   record.Learned
	Snapshots snapshot.Store // of the runs without a fault, which get only its Cache
	// Schedule is nil for a fault of the catalogue. Otherwise Fault names the folder of the run.
	Schedule *record.Schedule
	// Service is set for the member of a [team].
	Service string
	// Customer is set for the single order of one of [otherKinds].
	Customer int
}

// outcome of a task.
type outcome struct {
	Progress    string // not "": the task goes on
	Learned     record.Learned
	Snapshots   snapshot.Store
	Record      record.Record
	Error       string
	NotTestable bool
	err         error // Error, if it has not crossed a pipe
}

// remoteError is an error of another process.
type remoteError struct {
	text        string
	notTestable bool
}

func (e remoteError) Error() string        { return e.text }
func (e remoteError) Is(target error) bool { return e.notTestable && target == ErrNotTestable }

// Progress that means more than it shows.
const (
	servicesStarted = "services have started" // a runner begins its first task
	runBegins       = "starts the application"
	notice          = "notice: " // is the prefix of a sentence that stays on the screen
)

// localRunner works in this process.
type localRunner struct {
	config   Config
	services string // folder of their logs
	machine  *application.Machine
	progress func(string) // of the current task
	beside   bool         // other runners work at the same time
}

func (r *localRunner) do(ctx context.Context, t task, progress func(string)) (o outcome) {
	c := r.config
	c.Progress, r.progress = progress, progress
	if r.machine == nil {
		r.machine, o.err = application.Open(ctx, c.File, filepath.Join(c.Dir, r.services), func(service, state string) { r.progress(service + " " + state) })
		if o.err != nil {
			r.machine = nil
			return o
		}
		progress(servicesStarted)
	}
	say := func(text string) { progress(notice + text) }
	if t.Fault == "" {
		r.machine.Snapshots.Cache, r.machine.Snapshots.Say = t.Snapshots.Cache, say
		return r.learn(ctx, c)
	}
	store := &r.machine.Snapshots
	*store, store.Say = t.Snapshots, say
	if t.Customer > 0 {
		return outcome{Record: runOtherAlone(ctx, c, r.machine, t.Learned, t.Customer)}
	}
	if t.Fault == aloneRun {
		return outcome{Record: runAlone(ctx, c, r.machine, t.Learned)}
	}
	var f Fault
	if t.Schedule != nil {
		c.Seed, f = t.Schedule.Seed, faultOf(*t.Schedule, t.Fault)
	} else {
		chosen, err := choose([]string{t.Fault})
		if err != nil {
			return outcome{err: err}
		}
		f = chosen[0]
	}
	o.Record, o.err = r.run(ctx, c, t, f)
	repeatedAlone := r.beside && o.err != nil
	if store.Prepared != nil && !store.Insisted && !repeatedAlone && ctx.Err() == nil && o.neverWorked() {
		say(t.Fault + " runs again, with prepare: nothing worked in a run from its snapshot")
		store.Prepared = nil
		o.Record, o.err = r.run(ctx, c, t, f)
	}
	return o
}

func (r *localRunner) run(ctx context.Context, c Config, t task, f Fault) (record.Record, error) {
	if t.Service != "" {
		return runService(ctx, c, r.machine, t.Learned, f, t.Service)
	}
	return RunFault(ctx, c, r.machine, t.Learned, f)
}

// learn is a runner's part of [schedule.learn].
func (r *localRunner) learn(ctx context.Context, c Config) (o outcome) {
	c.afterFirstRun = func(first record.Learned) {
		// Without this message, the run is made afterwards.
		encoded, _ := json.Marshal(task{Fault: aloneRun, Learned: first, Snapshots: r.machine.Snapshots})
		c.Progress(aloneIsDue + string(encoded))
	}
	o.Learned, o.err = Learn(ctx, c, r.machine)
	o.Snapshots = r.machine.Snapshots
	return o
}

// neverWorked reports whether a run looks as it would if the copy from which it began were stale.
func (o outcome) neverWorked() bool {
	r := facts.Record(o.Record)
	return o.err != nil || !r.Inapplicable && len(r.Rows) == 0 && r.NothingOrdered()
}

func (r *localRunner) close() error {
	if r.machine == nil {
		return nil
	}
	return r.machine.Close(context.Background())
}

// jobMarker tells a process that it was started to be a job, and holds its [jobSettings].
const jobMarker = "MAILPROOF_JOB"

// File descriptors of a job's ends of its two pipes.
const (
	tasksFD    = 3
	outcomesFD = 4
)

// jobSettings are what a job cannot know from its command line.
type jobSettings struct {
	Dir      string
	Seed     uint64
	Services string
	Beside   bool // other jobs run at the same time
}

// job is a runner in a second process, with a network and mounts of its own. It ends when the pipe
// of its tasks does, so also when this process is killed.
type job struct {
	cmd             *exec.Cmd
	tasks, outcomes *os.File
	decoder         *json.Decoder
}

func startJob(settings jobSettings) (*job, error) {
	marker, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	itsTasks, tasks, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = itsTasks.Close() }()
	outcomes, itsOutcomes, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, tasks.Close())
	}
	defer func() { _ = itsOutcomes.Close() }()
	cmd := application.IsolatedCopy()
	cmd.Env = append(cmd.Env, jobMarker+"="+string(marker))
	cmd.Stderr, cmd.ExtraFiles = os.Stderr, []*os.File{itsTasks, itsOutcomes}
	cmd.SysProcAttr.Setpgid = true // Ctrl-C reaches only this process, which then ends the jobs
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(application.NoIsolation(err), tasks.Close(), outcomes.Close())
	}
	return &job{cmd: cmd, tasks: tasks, outcomes: outcomes, decoder: json.NewDecoder(outcomes)}, nil
}

func (j *job) do(ctx context.Context, t task, progress func(string)) outcome {
	defer context.AfterFunc(ctx, func() { _ = j.tasks.Close() })()
	_ = json.NewEncoder(j.tasks).Encode(t) // if the job has ended, the other pipe says why
	for {
		var o outcome
		if err := j.decoder.Decode(&o); err != nil {
			return outcome{err: fmt.Errorf("the process of the run ended without a result: %w", err)}
		}
		if o.Progress == "" {
			if o.Error != "" {
				o.err = remoteError{o.Error, o.NotTestable}
			}
			return o
		}
		progress(o.Progress)
	}
}

// needsCPU reports whether a thread of the job, its application or its services is running, or is waiting for a core.
func (j *job) needsCPU(now load) bool {
	return slices.ContainsFunc(descendants(now.processes, j.cmd.Process.Pid), member.runnable)
}

// close returns when the job and all that it started have ended.
func (j *job) close() error {
	_ = j.tasks.Close() // an interruption has closed it already
	var errs []error
	for o := (outcome{}); j.decoder.Decode(&o) == nil; o = (outcome{}) {
		if o.Error != "" {
			errs = append(errs, errors.New(o.Error))
		}
	}
	_ = j.cmd.Wait() // a job that has died has failed its task, and its guardian cleans up
	return errors.Join(append(errs, j.outcomes.Close())...)
}

// IsJob reports whether [RunJobs] has started this process. It must then call [ServeJob].
func IsJob() bool { return os.Getenv(jobMarker) != "" }

// ServeJob runs the tasks of the process that started this one, until there are no more. configure
// returns the [Config] that that process has.
func ServeJob(ctx context.Context, configure func(dir string, seed uint64) (Config, error)) {
	syscall.CloseOnExec(tasksFD)
	syscall.CloseOnExec(outcomesFD)
	outcomes := json.NewEncoder(os.NewFile(outcomesFD, "outcomes"))
	report := func(o outcome) {
		if o.err != nil {
			o.Error, o.NotTestable = o.err.Error(), errors.Is(o.err, ErrNotTestable)
		}
		_ = outcomes.Encode(o) // if nobody reads, the tasks have ended too
	}
	r, err := enterJob(configure)
	if err != nil {
		report(outcome{err: err})
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks := make(chan task, 1)
	go readTasks(os.NewFile(tasksFD, "tasks"), tasks, cancel)
	for {
		select {
		case t := <-tasks:
			report(r.do(ctx, t, distinct(func(text string) { report(outcome{Progress: text}) })))
		case <-ctx.Done():
			if err := r.close(); err != nil {
				report(outcome{err: err})
			}
			return
		}
	}
}

func readTasks(pipe *os.File, tasks chan<- task, ended func()) {
	defer ended()
	for decoder := json.NewDecoder(pipe); ; {
		var t task
		if decoder.Decode(&t) != nil {
			return
		}
		tasks <- t
	}
}

// enterJob makes the network of this process usable.
func enterJob(configure func(dir string, seed uint64) (Config, error)) (*localRunner, error) {
	var settings jobSettings
	if err := errors.Join(json.Unmarshal([]byte(os.Getenv(jobMarker)), &settings), os.Unsetenv(jobMarker)); err != nil {
		return nil, fmt.Errorf("$%s: %w", jobMarker, err)
	}
	c, err := configure(settings.Dir, settings.Seed)
	if err != nil {
		return nil, err
	}
	if _, _, err := application.Isolate(); err != nil {
		return nil, application.NoIsolation(err)
	}
	return &localRunner{config: c, services: settings.Services, beside: settings.Beside}, nil
}

// distinct passes on each text that differs from the one before. Calls may overlap.
func distinct(pass func(string)) func(string) {
	var mu sync.Mutex
	last := ""
	return func(text string) {
		mu.Lock()
		defer mu.Unlock()
		if text != last && text != "" {
			last = text
			pass(text)
		}
	}
}
