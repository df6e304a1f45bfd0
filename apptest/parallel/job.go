package parallel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"mailproof/apptest/application"
	"mailproof/apptest/learn"
	"mailproof/apptest/trial"
)

// jobMarker tells a process that it was started to be a job, and holds its [JobSettings].
const jobMarker = "MAILPROOF_JOB"

// File descriptors of a job's ends of its two pipes.
const (
	tasksFD    = 3
	outcomesFD = 4
)

// JobSettings are what a job cannot know from its command line.
type JobSettings struct {
	Dir      string
	Seed     uint64
	Services string
	Beside   bool // other jobs run at the same time
}

// Job is a runner in a second process, with a network and mounts of its own. It ends when the pipe
// of its tasks does, so also when this process is killed.
type Job struct {
	cmd             *exec.Cmd
	tasks, outcomes *os.File
	decoder         *json.Decoder
}

// StartJob starts a copy of this program, which must then call [ServeJob].
func StartJob(settings JobSettings) (*Job, error) {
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
	return &Job{cmd: cmd, tasks: tasks, outcomes: outcomes, decoder: json.NewDecoder(outcomes)}, nil
}

// Do sends the job a task, and waits for its outcome.
func (j *Job) Do(ctx context.Context, t Task, progress func(string)) Outcome {
	defer context.AfterFunc(ctx, func() { _ = j.tasks.Close() })()
	_ = json.NewEncoder(j.tasks).Encode(t) // if the job has ended, the other pipe says why
	for {
		var o Outcome
		if err := j.decoder.Decode(&o); err != nil {
			return Outcome{Err: fmt.Errorf("the process of the run ended without a result: %w", err)}
		}
		if o.Progress == "" {
			if o.Error != "" {
				o.Err = remoteError{o.Error, o.NotTestable}
			}
			return o
		}
		progress(o.Progress)
	}
}

// PID is that of the process from which the job's application and services descend.
func (j *Job) PID() int { return j.cmd.Process.Pid }

// Close returns when the job and all that it started have ended.
func (j *Job) Close() error {
	_ = j.tasks.Close() // an interruption has closed it already
	var errs []error
	for o := (Outcome{}); j.decoder.Decode(&o) == nil; o = (Outcome{}) {
		if o.Error != "" {
			errs = append(errs, errors.New(o.Error))
		}
	}
	_ = j.cmd.Wait() // a job that has died has failed its task, and its guardian cleans up
	return errors.Join(append(errs, j.outcomes.Close())...)
}

// remoteError is an error of another process.
type remoteError struct {
	text        string
	notTestable bool
}

func (e remoteError) Error() string { return e.text }

func (e remoteError) Is(target error) bool { return e.notTestable && target == learn.ErrNotTestable }

// IsJob reports whether [StartJob] has started this process. It must then call [ServeJob].
func IsJob() bool { return os.Getenv(jobMarker) != "" }

// ServeJob runs the tasks of the process that started this one, until there are no more. configure
// returns the [trial.Config] that that process has.
func ServeJob(ctx context.Context, configure func(dir string, seed uint64) (trial.Config, error)) {
	syscall.CloseOnExec(tasksFD)
	syscall.CloseOnExec(outcomesFD)
	outcomes := json.NewEncoder(os.NewFile(outcomesFD, "outcomes"))
	report := func(o Outcome) {
		if o.Err != nil {
			o.Error, o.NotTestable = o.Err.Error(), errors.Is(o.Err, learn.ErrNotTestable)
		}
		_ = outcomes.Encode(o) // if nobody reads, the tasks have ended too
	}
	r, err := enterJob(configure)
	if err != nil {
		report(Outcome{Err: err})
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks := make(chan Task, 1)
	go readTasks(os.NewFile(tasksFD, "tasks"), tasks, cancel)
	for {
		select {
		case t := <-tasks:
			report(r.Do(ctx, t, distinct(func(text string) { report(Outcome{Progress: text}) })))
		case <-ctx.Done():
			if err := r.Close(); err != nil {
				report(Outcome{Err: err})
			}
			return
		}
	}
}

func readTasks(pipe *os.File, tasks chan<- Task, ended func()) {
	defer ended()
	for decoder := json.NewDecoder(pipe); ; {
		var t Task
		if decoder.Decode(&t) != nil {
			return
		}
		tasks <- t
	}
}

// enterJob makes the network of this process usable.
func enterJob(configure func(dir string, seed uint64) (trial.Config, error)) (*Local, error) {
	var settings JobSettings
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
	return &Local{config: c, services: settings.Services, beside: settings.Beside}, nil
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
