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
	rule, err := server.AddRule(script.Rule{
		Match:  script.Match{Client: process + ".*"},
		Action: script.Action{Kind: script.HoldUntilReleased, Stage: stage, For: script.Duration(holdBound)},
		Count:  1,
	})
	if err != nil {
		return script.Hold{}, fmt.Errorf("holding a session of %s: %w", process, err)
	}
	defer server.RemoveRule(rule)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	sending := overdue.Begin(overdue.NextSend)
	hold, err := server.AwaitHold(ctx, func(h script.Hold) bool { return h.Rule == rule })
	if err != nil {
		return script.Hold{}, sending.Ended(ctx, fmt.Errorf("no session of %s reached stage %s within %s: %w", process, stage, wait, err))
	}
	return hold, nil
}
