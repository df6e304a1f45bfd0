package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// lost is the status of a process whose guardian ended first. wait(2) never reports this value
// for a process that has ended.
const lost syscall.WaitStatus = 0x7f

// Process is a process that the guardian started.
type Process struct {
	guardian       *Guardian
	id             Identity
	log            string
	paused, killed atomic.Bool
	done           chan struct{}
	exit           Exit // read after done
}

// PID of the process; it may have been reaped.
func (p *Process) PID() int { return p.id.PID }

// Done is closed when the process has ended and was reaped.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process exists.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	case <-p.guardian.done: // it took the process along
		return false
	default:
		return true
	}
}

// Paused reports whether [Process.Pause] was called, and not Resume since.
func (p *Process) Paused() bool { return p.paused.Load() }

// Killed reports whether [Process.Kill] ended the process, which may have ended by
// itself a moment before.
func (p *Process) Killed() bool {
	return p.killed.Load() && !p.Running() && p.Exit().Status.Signal() == syscall.SIGKILL
}

// Exit waits for the end of the process and says how it ended.
func (p *Process) Exit() Exit {
	<-p.done
	return p.exit
}

// String says how the process ended, for error texts.
func (p *Process) String() string {
	if p.Running() {
		return "running"
	}
	return p.Exit().String()
}

// LogTail is the end of the log, for an error that would otherwise name only a file.
func (p *Process) LogTail() string { return "end of " + p.log + ":\n" + lastLines(p.log) }

// Signal sends a signal to the process alone.
func (p *Process) Signal(ctx context.Context, sig syscall.Signal) error {
	return p.order(ctx, Order{Signal: sig})
}

func (p *Process) order(ctx context.Context, o Order) error {
	o.Process = p.id
	// The call cannot be cancelled, because a pause could then take effect after its resume. The
	// guardian has its own time limit.
	if err := p.guardian.call(context.WithoutCancel(ctx), "Signal", o, new(struct{})); err != nil {
		return fmt.Errorf("send %s to process %d: %w", unix.SignalName(o.Signal), p.id.PID, err)
	}
	return nil
}

// Pause stops the process and its descendants with SIGSTOP, and returns when no
// thread of them runs.
func (p *Process) Pause(ctx context.Context) error {
	// Set this before the signal, so that no caller chooses a server that is about to pause.
	p.paused.Store(true)
	return p.order(ctx, Order{Signal: syscall.SIGSTOP, Tree: true})
}

// Resume lets them run again.
func (p *Process) Resume(ctx context.Context) error {
	err := p.order(ctx, Order{Signal: syscall.SIGCONT, Tree: true})
	if err == nil {
		p.paused.Store(false)
	}
	return err
}

// Kill ends the process and its descendants with SIGKILL and returns when they
// are gone. If the process has ended already, it kills those that it left.
func (p *Process) Kill(ctx context.Context) error {
	if p.Running() {
		p.killed.Store(true)
	}
	if err := p.order(ctx, Order{Signal: syscall.SIGKILL, Tree: true}); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return p.Wait(ctx)
}

// End asks the process to end by itself, and kills it after limit: see
// [Process.Killed]. A paused process is resumed, since it could not end.
func (p *Process) End(ctx context.Context, sig syscall.Signal, limit time.Duration) error {
	err := p.Signal(ctx, sig)
	if err == nil && p.Paused() {
		err = p.Resume(ctx)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if p.Wait(waiting) == nil {
		return nil
	}
	return p.Kill(ctx)
}

// Wait returns when the process has ended.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return fmt.Errorf("wait for the end of process %d: %w", p.id.PID, ctx.Err())
	case <-p.done:
		return nil
	}
}

// AwaitStopped returns when the process has stopped itself with SIGSTOP: when no
// thread of it runs.
func (p *Process) AwaitStopped(ctx context.Context) error {
	for !stopped(p.id.PID) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("process %d has not stopped itself: %w", p.id.PID, ctx.Err())
		case <-p.done:
			return fmt.Errorf("process %d has not stopped itself: %w", p.id.PID, os.ErrProcessDone)
		case <-time.After(time.Millisecond): // there is no event for this without tracing the process
		}
	}
	return nil
}
