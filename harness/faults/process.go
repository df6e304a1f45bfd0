package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/fakes/script"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

// Killed is a process that gets SIGKILL and is started again.
func Killed(p Process) Outage {
	return Outage{
		Title: "killed", Target: p.Name(), Processes: []string{p.Name()},
		Inject: func(ctx context.Context) (Witness, error) {
			pid := p.PID()
			if err := killAndRestart(ctx, p, func() error { return nil }); err != nil {
				return Witness{}, err
			}
			return Witness{Text: fmt.Sprintf("process %d got SIGKILL; process %d runs since", pid, p.PID()), Count: 1}, nil
		},
	}
}

// Paused pauses a process for lasts, as a long garbage collection would.
func Paused(p Pausable, lasts time.Duration) Outage {
	return Outage{
		Title: "paused", Target: p.Name(), Processes: []string{p.Name()}, Cleanup: p.Resume,
		Inject: func(ctx context.Context) (Witness, error) {
			if err := p.Pause(ctx); err != nil {
				return Witness{}, err
			}
			waited := sleep.For(ctx, lasts)
			if err := p.Resume(context.WithoutCancel(ctx)); err != nil {
				return Witness{}, errors.Join(errNotRestored, err)
			}
			if !waited {
				return Witness{}, ctx.Err()
			}
			return Witness{Text: fmt.Sprintf("%s was paused for %.1f s and resumed", p.Name(), lasts.Seconds()), Count: 1}, nil
		},
	}
}

// AtStage kills or pauses a process while the mail server holds one of its SMTP sessions at a
// stage. If no session gets there within wait, the fault has no witness.
func AtStage(server MailServer, stage script.Stage, wait time.Duration, p Pausable, outage func(Pausable) Outage) Outage {
	held := &heldProcess{Pausable: p, server: server}
	o := outage(held)
	inject := o.Inject
	o.Inject = func(ctx context.Context) (w Witness, err error) {
		if held.hold, err = holdSession(ctx, server, p.Name(), stage, wait); err != nil {
			return w, unlessTimeout(err)
		}
		w, err = inject(ctx)
		w.Text = fmt.Sprintf("a session was held at stage %s; %s", stage, w.Text)
		return w, err
	}
	return o
}

// unlessTimeout drops the error of a fault that waited in vain. The fault has no witness then.
func unlessTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// heldProcess releases its session as soon as it is killed or paused.
type heldProcess struct {
	Pausable
	server MailServer
	hold   script.Hold
}

func (p *heldProcess) Kill(ctx context.Context) error {
	defer p.server.Release(p.hold.ID)
	return p.Pausable.Kill(ctx)
}

func (p *heldProcess) Pause(ctx context.Context) error {
	defer p.server.Release(p.hold.ID)
	return p.Pausable.Pause(ctx)
}

// holdSession waits until the server holds a session of the process at a stage.
func holdSession(ctx context.Context, server MailServer, process string, stage script.Stage, wait time.Duration) (script.Hold, error) {
	rule, err := armHold(server, script.Match{Client: process + ".*"}, script.Action{Stage: stage})
	if err != nil {
		return script.Hold{}, err
	}
	return awaitHold(ctx, server, rule, process, wait)
}

// armHold makes the server hold the next session that fits, at the stage of the action.
func armHold(server MailServer, match script.Match, action script.Action) (script.Rule, error) {
	action.Kind = script.HoldUntilReleased
	action.For = script.Duration(holdBound)
	rule := script.Rule{Match: match, Action: action, Count: 1}
	var err error
	rule.ID, err = server.AddRule(rule)
	if err != nil {
		return script.Rule{}, fmt.Errorf("holding a session at stage %s: %w", action.Stage, err)
	}
	return rule, nil
}

// awaitHold returns the session that a rule of [armHold] holds, and removes the rule.
func awaitHold(ctx context.Context, server MailServer, rule script.Rule, process string, wait time.Duration) (script.Hold, error) {
	defer server.RemoveRule(rule.ID)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	sending := overdue.Begin(overdue.NextSend)
	hold, err := server.AwaitHold(ctx, func(h script.Hold) bool { return h.Rule == rule.ID })
	if err != nil {
		return script.Hold{}, sending.Ended(ctx, fmt.Errorf("no session of %s reached stage %s within %s: %w", process, rule.Action.Stage, wait, err))
	}
	return hold, nil
}

const (
	// holdWait limits the wait until a session reaches the chosen stage. holdBound limits the hold,
	// and is longer than any wait of the harness meanwhile.
	holdWait  = 30 * time.Second
	holdBound = 2 * time.Minute
	// restartWait bounds a kill, and also the restart after it.
	restartWait = 30 * time.Second
)

// killAndRestart kills p, calls between once it is gone, and starts it again. A
// kill that was begun is completed even when ctx ends: a fault must not leave
// the process dead.
func killAndRestart(ctx context.Context, p Process, between func() error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restartWait)
	defer cancel()
	if err := p.Kill(ctx); err != nil {
		return errors.Join(fmt.Errorf("killing %s: %w", p.Name(), err), between())
	}
	err := between()
	// The time that between took is not the process's.
	starting, stop := context.WithTimeout(context.WithoutCancel(ctx), restartWait)
	defer stop()
	if restart := p.Restart(starting); restart != nil {
		err = errors.Join(err, fmt.Errorf("%w: starting %s again: %w", errNotRestored, p.Name(), restart))
	}
	return err
}
