//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/internal/sleep"
)

// Process is one program or container of a system, through all its lives: it is started again
// whenever it ends, unless it was halted.
type Process struct {
	Program
	name       string
	supervisor *Supervisor
	start      func(context.Context) (life, error)

	halt       context.CancelFunc // no further start
	halted     context.Context
	supervised chan struct{} // closed when it is not started any more
	starting   sync.Mutex    // held for each further start, and to prevent one

	mu         sync.Mutex
	life       life // the latest
	terminated life // the latest that got SIGTERM
}

// life of a process is a [guardian.Process] or a [container].
type life interface {
	Kill(ctx context.Context) error
	Pause(ctx context.Context) error
	Resume(ctx context.Context) error
	End(ctx context.Context, sig syscall.Signal, limit time.Duration) error
	Killed() bool
	Running() bool
	Exit() guardian.Exit
	LogTail() string
	PID() int
}

// Name as the file has it.
func (p *Process) Name() string { return p.name }

// begin starts the process.
func (p *Process) begin(ctx context.Context) error {
	if err := p.launch(ctx); err != nil {
		close(p.supervised)
		return err
	}
	go p.supervise()
	return nil
}

// mostEarlyEnds is how often a process may fail before it is ready, if there is no other that it may wait for.
const mostEarlyEnds = 5

// startTimedOut is [context.DeadlineExceeded] in a user's words.
type startTimedOut struct{}

func (startTimedOut) Error() string { return "timed out" }
func (startTimedOut) Unwrap() error { return context.DeadlineExceeded }

// failures counts how often the process has ended with an error.
func (p *Process) failures() (n int) {
	for _, e := range p.supervisor.Events() {
		if e.Process == p.name && strings.HasPrefix(e.What, Ended) {
			n++
		}
	}
	return n
}

// direct follows no redirect: it may lead to a public address, which a test cannot reach.
var direct = http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func answers(ctx context.Context, url string) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	reply, err := direct.Do(r)
	if err != nil {
		return false
	}
	return reply.Body.Close() == nil && reply.StatusCode < http.StatusInternalServerError
}

func (p *Process) launch(ctx context.Context) error {
	life, err := p.start(ctx)
	if err != nil {
		return fmt.Errorf("process %s: %w", p.name, err)
	}
	p.mu.Lock()
	p.life = life
	p.mu.Unlock()
	p.supervisor.Note(p.name, "started")
	return nil
}

func (p *Process) current() life {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.life
}

// supervise starts the process again whenever it has ended.
func (p *Process) supervise() {
	defer close(p.supervised)
	for {
		life := p.current()
		if exit := life.Exit(); !life.Killed() && exit.Status != 0 {
			p.supervisor.Note(p.name, p.endOf(life)+exit.String())
		} else if !life.Killed() && p.once {
			return
		}
		if !sleep.For(p.halted, p.Again) {
			return
		}
		p.starting.Lock()
		err := p.launch(p.halted)
		p.starting.Unlock()
		if err != nil {
			return // halted, or the run is over
		}
	}
}

// endOf begins the event of a life that has ended with an error.
func (p *Process) endOf(l life) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l == p.terminated {
		return endedAfterTerm
	}
	return Ended
}

// Said returns the state of the process and the end of its log.
func (p *Process) Said() string {
	life := p.current()
	return fmt.Sprintf("process %s (%s): %v, %s", p.name, p.Run, life, life.LogTail())
}

// What mailproof does to a process, as events say it.
const (
	Killed     = "killed by mailproof"
	Paused     = "paused by mailproof"
	Resumed    = "continued"
	Terminated = "got SIGTERM"
	KeptDown   = "kept down by mailproof"
	// KilledAfterTerm follows [Terminated] if the process has not ended by itself in time.
	KilledAfterTerm = "had not ended 10 s after SIGTERM, and was killed"
	// Ended is the prefix of the event of a process that failed by itself.
	Ended = "ended by itself: "
	// endedAfterTerm replaces it for a process that mailproof has asked to end.
	endedAfterTerm = "ended after SIGTERM: "
)

// Kill ends the process and all its children at once, and returns [os.ErrProcessDone] if it does
// not run. It is started again later.
func (p *Process) Kill(ctx context.Context) error {
	life := p.current()
	if !life.Running() {
		return os.ErrProcessDone
	}
	defer p.supervisor.Note(p.name, Killed) // it may send until it is gone
	return killAll(ctx, life, relatives(life))
}

// KillChild ends only the process that [Supervisor.Owner] found below this one, as the kernel does when
// memory runs out.
func (p *Process) KillChild(ctx context.Context, pid int) error {
	defer p.supervisor.Note(p.name, Killed)
	err := syscall.Kill(pid, syscall.SIGKILL)
	for ctx.Err() == nil && !guardian.Ended(pid) {
		time.Sleep(time.Millisecond)
	}
	return err
}

// Halt is Kill without another start.
func (p *Process) Halt(ctx context.Context) error {
	p.halt()
	return p.Kill(ctx)
}

// Pause stops the process and all its children from running.
func (p *Process) Pause(ctx context.Context) error {
	p.supervisor.Note(p.name, Paused)
	life := p.current()
	defer signalAll(relatives(life), syscall.SIGSTOP)
	return life.Pause(ctx)
}

// Resume lets them run again.
func (p *Process) Resume(ctx context.Context) error {
	defer p.supervisor.Note(p.name, Resumed)
	life := p.current()
	defer signalAll(relatives(life), syscall.SIGCONT)
	return life.Resume(ctx)
}

// stopTimeout is the time from SIGTERM to SIGKILL, as in [KilledAfterTerm].
const stopTimeout = 10 * time.Second

// Terminate does what "docker stop" does: the process gets SIGTERM and ten seconds. When it has
// ended, its children are killed.
func (p *Process) Terminate(ctx context.Context) error { return p.TerminateAnd(ctx, func() {}) }

// TerminateAnd is Terminate, and calls now at the moment of the signal.
func (p *Process) TerminateAnd(ctx context.Context, now func()) error {
	life := p.current()
	left := relatives(life)
	p.mu.Lock()
	p.terminated = life
	p.mu.Unlock()
	p.supervisor.Note(p.name, Terminated)
	now()
	began := time.Now()
	if err := life.End(ctx, syscall.SIGTERM, stopTimeout); err != nil {
		return err
	}
	if time.Since(began) >= stopTimeout {
		p.supervisor.Note(p.name, KilledAfterTerm)
	}
	return killAll(ctx, life, left)
}

// KeepDown terminates the process if it runs, and delays its next start until release is called. That must happen
// after an error too, and may happen more than once.
func (p *Process) KeepDown(ctx context.Context) (release func(), err error) {
	p.starting.Lock()
	if p.current().Running() {
		err = p.Terminate(ctx)
	}
	if errors.Is(err, os.ErrProcessDone) {
		err = nil // it has ended by itself at that moment
	}
	p.supervisor.Note(p.name, KeptDown)
	return sync.OnceFunc(p.starting.Unlock), err
}

// stop ends the process. It is not started again.
func (p *Process) stop(ctx context.Context) error {
	p.halt()
	for {
		if life := p.current(); life != nil {
			if err := killAll(ctx, life, relatives(life)); err != nil {
				return err
			}
		}
		select {
		case <-p.supervised:
			return nil
		case <-time.After(poll): // it was being started when it was halted
		}
	}
}
