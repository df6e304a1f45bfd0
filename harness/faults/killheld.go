package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

const (
	// holdWait limits the wait until a session reaches the chosen stage. holdBound limits the hold,
	// and is longer than any wait of the harness meanwhile.
	holdWait  = 30 * time.Second
	holdBound = 2 * time.Minute
	// restartWait bounds a kill, and also the restart after it.
	restartWait = 30 * time.Second
)

// Kill is one planned kill: hold a session at Stage, then kill.
type Kill struct {
	Stage script.Stage
	// Discard drops an email that was held before it was stored. Otherwise the mail server stores
	// it on release, because it has read the final dot (RFC 5321 4.2.5).
	Discard bool
}

// onConnect reports a stage that a connection passes once. A client that keeps
// its connections reaches it only after it was started anew.
func (s Kill) onConnect() bool { return s.Stage == smtp.StageConnect || s.Stage == smtp.StageEHLO }

func (s Kill) String() string {
	switch {
	case s.Stage == smtp.StageDot && s.Discard:
		return "dot, then discarded"
	case s.Stage == smtp.StageDot:
		return "dot, then stored"
	}
	return string(s.Stage)
}

// KillWhileHeld kills a process while the mail server holds one of its sessions at a chosen
// stage, so timing does not matter. Then it releases the session and restarts the process.
type KillWhileHeld struct {
	*series[heldKill]
	server MailServer
	victim Process
	kills  []Kill
	gap    func() time.Duration
	one    *sync.Mutex
}

type heldKill struct {
	kill Kill
	hold script.Hold
	pid  int
	at   int64 // when the process was dead
}

// NewKillWhileHeld prepares the kills, in this order, with a pause of gap between a
// restart and the next kill. The first must not be one at connect or EHLO: those
// are armed before the restart of the kill before. Faults that kill the same
// process share the lock one.
func NewKillWhileHeld(server MailServer, victim Process, kills []Kill, gap func() time.Duration, one *sync.Mutex) *KillWhileHeld {
	k := &KillWhileHeld{server: server, victim: victim, kills: kills, gap: gap, one: one}
	k.series = newSeries[heldKill]("kill-while-held", victim.Name(), len(kills), k.run)
	return k
}

// Processes is the one that is killed.
func (k *KillWhileHeld) Processes() []string { return []string{k.victim.Name()} }

// Available unless the order of the kills cannot work.
func (k *KillWhileHeld) Available() error {
	if len(k.kills) == 0 || k.kills[0].onConnect() {
		return errors.New("the first kill must be at a stage that pooled connections pass")
	}
	return nil
}

func (k *KillWhileHeld) run(ctx context.Context) error {
	rule := ""
	defer func() { k.server.RemoveRule(rule) }()
	for i, s := range k.kills {
		var err error
		if rule == "" {
			if rule, err = k.arm(s); err != nil {
				return err
			}
		}
		armNext := func() (string, error) { return "", nil }
		if i+1 < len(k.kills) && k.kills[i+1].onConnect() {
			armNext = func() (string, error) { return k.arm(k.kills[i+1]) }
		}
		if rule, err = k.kill(ctx, s, rule, armNext); err != nil {
			return err
		}
		if !sleep.For(ctx, k.gap()) {
			return ctx.Err()
		}
	}
	return nil
}

// kill waits until the rule holds a session, kills the process, lets the
// session go, and starts the process again. It returns the rule of the next
// kill if that had to be armed before the restart.
func (k *KillWhileHeld) kill(ctx context.Context, s Kill, rule string, armNext func() (string, error)) (next string, err error) {
	hold, err := k.await(ctx, s, rule)
	if err != nil {
		return rule, err
	}
	k.one.Lock()
	defer k.one.Unlock()
	if ctx.Err() != nil {
		k.server.Release(hold.ID)
		return rule, ctx.Err()
	}
	k.server.RemoveRule(rule)
	pid, dead := k.victim.PID(), int64(0)
	err = killAndRestart(ctx, k.victim, func() error {
		dead = evidence.Now()
		k.server.Release(hold.ID)
		var err error
		next, err = armNext()
		return err
	})
	if err != nil {
		return next, fmt.Errorf("held at %s: %w", s, err)
	}
	k.add(heldKill{s, hold, pid, dead})
	return next, nil
}

// arm makes the server hold the next session that reaches the stage, once.
func (k *KillWhileHeld) arm(s Kill) (rule string, err error) {
	action := script.Action{Kind: script.HoldUntilReleased, Stage: s.Stage, For: script.Duration(holdBound)}
	switch {
	case s.Stage == smtp.StageBody:
		action.Bytes = 64 // somewhere inside the headers
	case s.Stage == smtp.StageDot && s.Discard:
		action.OnRelease = script.DiscardOnRelease
	}
	rule, err = k.server.AddRule(script.Rule{Action: action, Count: 1})
	if err != nil {
		return "", fmt.Errorf("holding at %s: %w", s, err)
	}
	return rule, nil
}

// await returns the session that the rule holds.
func (k *KillWhileHeld) await(ctx context.Context, s Kill, rule string) (script.Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, holdWait)
	defer cancel()
	wait := overdue.Begin(overdue.NextSend)
	hold, err := k.server.AwaitHold(ctx, func(h script.Hold) bool { return h.Rule == rule })
	if err != nil {
		return script.Hold{}, wait.Ended(ctx, fmt.Errorf("no session reached stage %s within %s: %w", s, holdWait, err))
	}
	return hold, nil
}

// Witness lists the stages at which sessions were held when the process died.
func (k *KillWhileHeld) Witness(context.Context) (Witness, error) {
	seen, err := k.results("kills")
	if len(seen) == 0 {
		return Witness{}, err
	}
	stages, pids, keys := map[string]int{}, map[int]bool{}, map[string]bool{}
	var held []evidence.Span
	for _, one := range seen {
		stages[one.kill.String()]++
		pids[one.pid] = true
		if one.hold.Key != "" {
			keys[one.hold.Key] = true
		} else {
			held = append(held, evidence.Span{From: one.hold.Since, To: one.at})
		}
	}
	return Witness{
		Text: fmt.Sprintf("%d times a session was held when %s got SIGKILL, %d process ids (held at: %s)",
			len(seen), k.target, len(pids), tally(stages)),
		Count: len(seen), Keys: sortedKeys(keys), Held: held,
	}, nil
}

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

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
