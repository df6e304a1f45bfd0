//go:build linux

package application

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Event is something that happened to a process.
type Event struct {
	At      int64  // monotonic ns
	Process string // "" for the run itself
	What    string // "started", "killed" …
}

// Supervisor has the processes of a system, and what has happened to them.
type Supervisor struct {
	file      File
	machine   *Machine
	workspace *Workspace
	shell     *Shell

	mu        sync.Mutex
	processes []*Process
	events    []Event
}

// start starts all in the order of the file, and only then waits for them: one may need another.
// portInUse returns the line of a log that says that a port is taken, or "".
func (s *Supervisor) start(ctx context.Context, copies int, portInUse func() string) error {
	for _, name := range s.file.processNames() {
		program := s.file.Processes[name]
		program.Ready, _ = expand(program.Ready, s.shell.variables) // Load has checked it
		for i := range copies {
			full := name
			if i > 0 {
				if program.Single || program.Ready != "" || !program.Kill {
					break
				}
				full = name + "-" + strconv.Itoa(i+1)
			}
			start := func(ctx context.Context) (life, error) {
				return s.machine.guardian.Launch(ctx, s.shell.program(full, program.Run))
			}
			if err := s.add(ctx, full, program, start); err != nil {
				return err
			}
		}
	}
	for _, p := range s.Processes() {
		if err := s.awaitStart(ctx, p, portInUse); err != nil {
			return err
		}
	}
	return nil
}

// awaitStart returns when a new process answers at its URL.
func (s *Supervisor) awaitStart(ctx context.Context, p *Process, portInUse func() string) error {
	if p.Ready == "" {
		return nil
	}
	limit := cmp.Or(s.file.StartTimeout, readyTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w after %s. If it needs longer, raise start-timeout in mailproof.yaml", startTimedOut{}, limit))
	defer cancel()
	for !answers(ctx, p.Ready) {
		s.machine.progress("process "+p.name, "is not ready yet"+lastOutput(s.workspace.log(p.name)))
		if ends := p.failures(); ends >= mostEarlyEnds && len(s.Processes()) == 1 {
			return fmt.Errorf("process %s (%s) has ended with an error %d times, and never responded at %s\n%s", p.name, p.Run, ends, p.Ready, p.current().LogTail())
		} else if ends > 0 && portInUse() != "" {
			return fmt.Errorf("process %s (%s) cannot listen on its port\n%s", p.name, p.Run, p.current().LogTail())
		}
		if !sleep.For(ctx, poll) {
			return fmt.Errorf("process %s (%s) does not respond at %s: %w\n%s", p.name, p.Run, p.Ready, context.Cause(ctx), p.current().LogTail())
		}
	}
	return nil
}

// add starts another process of the system.
func (s *Supervisor) add(ctx context.Context, name string, program Program, start func(context.Context) (life, error)) error {
	p := &Process{Program: program, name: name, supervisor: s, start: start, supervised: make(chan struct{})}
	p.halted, p.halt = context.WithCancel(context.Background())
	s.mu.Lock()
	s.processes = append(s.processes, p)
	s.mu.Unlock()
	return p.begin(ctx)
}

// OneMoreOfEach starts another copy of each process that may have copies, except for containers.
// started reports whether each copy has done what it does first: it has ended, or it waits. It must
// be called again and again.
func (s *Supervisor) OneMoreOfEach(ctx context.Context) (started func() bool, err error) {
	var starting []func() bool
	for _, p := range s.Processes() {
		if _, original := s.file.Processes[p.name]; !original || s.file.Compose != "" || p.Single || p.Ready != "" || !p.Program.Kill {
			continue
		}
		name := p.name + "-extra"
		start := func(ctx context.Context) (life, error) {
			return s.machine.guardian.Launch(ctx, s.shell.program(name, p.Run))
		}
		if err := s.add(ctx, name, p.Program, start); err != nil {
			return nil, err
		}
		all := s.Processes()
		starting = append(starting, settles(all[len(all)-1].current()))
	}
	return func() bool {
		starting = slices.DeleteFunc(starting, func(settled func() bool) bool { return settled() })
		return len(starting) == 0
	}, nil
}

// idleAfter is how long a process must have used next to no CPU time to count as started.
const idleAfter = 500 * time.Millisecond

// settles returns a function that reports whether a process has ended, or is idle with all its children.
func settles(l life) func() bool {
	ticks, since := uint(0), time.Now()
	return func() bool {
		now, runs := uint(0), false
		for _, stat := range families(l.PID())[l.PID()] {
			now, runs = now+stat.UTime+stat.STime, runs || stat.State == "R" || stat.State == "D"
		}
		if runs || now > ticks+1 || now < ticks {
			ticks, since = now, time.Now()
		}
		return !l.Running() || time.Since(since) > idleAfter
	}
}

// AwaitReady returns when each process that has ready answers, and each container has the ports
// that it had without a fault.
func (s *Supervisor) AwaitReady(ctx context.Context) error {
	for _, p := range s.Processes() {
		err := await(ctx, func() bool {
			if c, ok := p.current().(*container); ok {
				return p.halted.Err() != nil || c.isBack(s.machine.roles[p.service].ports)
			}
			return p.Ready == "" || answers(ctx, p.Ready)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Processes lists them in the order of their first start.
func (s *Supervisor) Processes() []*Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.processes)
}

// Note adds an event, and returns its time.
func (s *Supervisor) Note(process, what string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := Event{At: evidence.Now(), Process: process, What: what}
	s.events = append(s.events, e)
	return e.At
}

// Events lists what happened, in order.
func (s *Supervisor) Events() []Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.events)
}

// stop ends all processes for good.
func (s *Supervisor) stop(ctx context.Context) (err error) {
	for _, p := range s.Processes() {
		err = errors.Join(err, p.stop(ctx))
	}
	return err
}

// Wakeups is a number that changes whenever a program of the processes wakes up, starts or ends. One
// that sleeps has not looked at its clock.
func (s *Supervisor) Wakeups() (n uint64) {
	for _, p := range s.programs() {
		n += wakeupsOf(p.PID)
	}
	return n
}

// wakeupsByProcess is [Supervisor.Wakeups] for each process that runs.
func (s *Supervisor) wakeupsByProcess() map[string]uint64 {
	all := map[string]uint64{}
	for _, p := range s.Processes() {
		if life := p.current(); life != nil && life.Running() {
			for _, member := range families(life.PID())[life.PID()] {
				all[p.name] += wakeupsOf(member.PID)
			}
		}
	}
	return all
}

func wakeupsOf(pid int) (n uint64) {
	threads, _ := procfs.AllThreads(pid) // none, if it has ended
	for _, thread := range threads {
		if status, err := thread.NewStatus(); err == nil {
			n += uint64(thread.PID) + status.TotalCtxtSwitches()
		}
	}
	return n
}

// programs lists the running processes and their descendants, as far as /proc tells.
func (s *Supervisor) programs() (found []procfs.Proc) {
	all, _ := procfs.AllProcs()
	children, own := map[int][]procfs.Proc{}, map[int]bool{}
	for _, p := range s.Processes() {
		if life := p.current(); life != nil && life.Running() {
			own[life.PID()] = true
		}
	}
	for _, p := range all {
		if own[p.PID] {
			found = append(found, p)
		} else if stat, err := p.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], p)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].PID]...)
	}
	return found
}
