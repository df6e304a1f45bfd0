package faults

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// IsWorker reports whether the steps of a process may be broken while a workload runs. Others may
// take its orders, and nobody would know which of them failed.
func IsWorker(p application.Program) bool { return p.Kill && p.Ready == "" }

// between is the number of emails before and after each case of a [backlog].
const between = 2

// backlog breaks the steps of the workers while they send the emails of a workload. A step is a
// change that a worker makes again after an email has arrived.
type backlog struct {
	*stepWatch
	way   string
	calls []Step       // all changes, by their first time
	last  map[call]int // emails that had arrived when each was last made
	next  int          // emails that must have arrived before the next case
	open  bool         // a case is in progress
	ended bool
	err   error
}

func (w *stepWatch) breakBacklog(ctx context.Context, way string) error {
	b, hooks := &backlog{stepWatch: w, way: way, last: map[call]int{}, next: between}, w.hooks()
	hooks.Before = func(ctx context.Context, s wire.Step) wire.Action { return b.meet(ctx, s, false) }
	hooks.After = func(ctx context.Context, s wire.Step) wire.Action { return b.meet(ctx, s, true) }
	w.Proxies.Watch(hooks)
	pause := 2*w.Quiet + slowStep
	for _, p := range w.Supervisor.Processes() {
		pause = max(pause, p.Again+2*w.Quiet)
	}
	if w.until(ctx, w.Wait, func() bool { return w.stored() > 0 && w.Ordered() }) == nil {
		_ = w.until(ctx, pause, func() bool { return w.stored() >= len(w.Usual) && w.Missing() == 0 }) // the run waits for what is missing
	}
	w.within(ctx, w.Wait, func() (done bool) { w.locked(func() { b.ended, done = true, !b.open }); return done })
	w.locked(b.conclude)
	return cmp.Or(ctx.Err(), b.err)
}

// conclude keeps the changes that are steps, and names those that no email was left for.
func (b *backlog) conclude() {
	for _, s := range b.calls {
		tried := b.tried(s)
		if !tried && s.nth < between {
			if s.nth > 0 {
				b.breaks.Dropped = append(b.breaks.Dropped, s.Label())
			}
			continue
		}
		b.breaks.Steps = append(b.breaks.Steps, s)
		if !tried && b.breakable(s, b.way) {
			b.breaks.Cases = append(b.breaks.Cases, Case{Label: s.Label(), Untried: "the workload had no email left for it"})
		}
	}
}

func (b *backlog) tried(s Step) bool {
	return slices.ContainsFunc(b.breaks.Cases, func(c Case) bool { return c.Label == s.Label() })
}

// awaitsRefusal reports whether a step that has lost its connection is still to be refused by its broker.
func (b *backlog) awaitsRefusal(step Step, s wire.Step) bool {
	refused := slices.ContainsFunc(b.breaks.Cases, func(c Case) bool { return c.Label == step.Label() && c.Rejected })
	return b.way == StepFails && s.Refusable && b.tried(step) && !refused
}

func (b *backlog) meet(ctx context.Context, s wire.Step, answered bool) wire.Action {
	if answered && s.Effect != wire.Changed && (s.Effect != wire.Unknown || s.Empty) {
		return wire.Pass
	}
	known := answered || (b.way == StepFails && s.Refusable)
	b.locked(func() {
		known = known || !comesAfter(b.way) && slices.ContainsFunc(b.calls, func(k Step) bool { return k.Name == s.Name && k.nth > 0 && !b.tried(k) })
	})
	if !known {
		return wire.Pass
	}
	p := b.owner(s.Conn)
	if p == nil || !IsWorker(p.Program) {
		return wire.Pass
	}
	c, due := b.begin(s, b.Equal.nameOf(p), answered)
	if !due {
		return wire.Pass
	}
	c.By = p.Name()
	action, err := wire.Cut, error(nil)
	switch b.way {
	case StepSlow:
		sleep.For(ctx, slowStep)
		action = wire.Pass
	case StepFails:
		action = wire.Fail
		if c.Rejected {
			action = wire.Reject
		}
	case KilledBeforeStep, KilledAfterStep:
		if err = p.Kill(context.WithoutCancel(ctx)); errors.Is(err, os.ErrProcessDone) {
			err = nil
		}
	}
	c.To = evidence.Now()
	b.locked(func() {
		b.breaks.Cases, b.next, b.open, b.err = append(b.breaks.Cases, c), b.stored()+between, false, errors.Join(b.err, err)
	})
	return action
}

// begin counts a change in the nth of its step, and returns a case if that is to be broken now.
func (b *backlog) begin(s wire.Step, process string, answered bool) (c Case, due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	key, stored := call{process: process, name: s.Name}, b.stored()
	i := slices.IndexFunc(b.calls, func(k Step) bool { return k.call == key })
	switch {
	case i < 0 && answered && len(b.calls) < mostKept:
		b.last[key], b.calls = stored, append(b.calls, Step{
			Process: process, Service: string(s.Protocol), Name: s.Name, Detail: cmp.Or(strings.Join(s.Writes, ", "), s.About, targetOf(s)), Takes: s.Takes, NoReply: s.NoReply, call: key,
		})
		return c, false
	case i < 0:
		return c, false
	case answered && stored > b.last[key]:
		b.last[key] = stored
		b.calls[i].nth++
	}
	step := b.calls[i]
	refuses := b.awaitsRefusal(step, s)
	settled := b.tried(step) && !refuses
	if b.ended || b.open || stored < b.next || step.nth == 0 || answered != comesAfter(b.way) || settled || !b.breakable(step, b.way) {
		return c, false
	}
	c = Case{Label: step.Label(), From: evidence.Now(), Backlog: true, Rejected: refuses}
	for _, customer := range b.customers() {
		if bytes.Contains(s.Data, []byte(customer)) {
			c.Customers = append(c.Customers, customer)
		}
	}
	// The duplicate that one case has caused would make up for the email that the next one loses.
	b.open = !slices.ContainsFunc(b.breaks.Cases, func(earlier Case) bool {
		return len(earlier.Customers) == 1 && slices.Equal(earlier.Customers, c.Customers)
	})
	return c, b.open
}
