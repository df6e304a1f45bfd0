package faults

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
	"mailproof/internal/sleep"
)

// Events of a step that is slow. They have its label in place of a process.
const (
	StepHeld   = "was held by mailproof"
	StepGoesOn = "went on"
)

// stepFilter tells the steps of orders from polling and heartbeats. Nothing is learned beforehand,
// because the steps that follow a fault are in no run without one.
type stepFilter struct {
	polls  map[call]bool   // have found nothing
	beats  map[call]bool   // have changed something before the first order
	stored map[string]bool // customers whose address a service has stored
}

func newStepFilter() *stepFilter {
	return &stepFilter{polls: map[call]bool{}, beats: map[call]bool{}, stored: map[string]bool{}}
}

// counts notes a request or a reply, and reports whether it is a step. early is true before the first order.
func (f *stepFilter) counts(s wire.Step, answered, early bool, customers []string) bool {
	c := call{service: string(s.Protocol), name: s.Name, writes: strings.Join(s.Writes, ", ")}
	own := slices.DeleteFunc(slices.Clone(customers), func(customer string) bool { return !bytes.Contains(s.Data, []byte(customer)) })
	name := call{service: c.service, name: c.name}
	switch {
	case !answered:
		return !s.Takes && (len(own) > 0 || !f.polls[name] && !f.beats[c])
	case s.Effect != wire.Changed && (s.Effect != wire.Unknown || s.Empty && len(own) == 0):
		f.polls[name] = f.polls[name] || len(f.polls) < mostKept
		return false
	}
	if early {
		f.beats[c] = true
	}
	for _, customer := range own {
		f.stored[customer] = true
	}
	return len(own) > 0 || !f.beats[c]
}

// breakStep is a fault that waits for a step. way is its name.
func breakStep(way string) *Once {
	o := &Once{Aim: AtStep, arm: func(s *strike) { s.locked(func() { s.waiting = s }) }}
	if way == StepSlow {
		o.Lasts = slowStep
	}
	return o
}

// hook gives a step to the fault that waits for one.
func (a *chaining) hook(answered bool) func(context.Context, wire.Step) wire.Action {
	return func(ctx context.Context, step wire.Step) wire.Action {
		if !answered {
			a.notePublisher(step)
		}
		var s *strike
		a.locked(func() {
			if a.steps.counts(step, answered, a.Order != nil && len(a.ordered) == 0, a.ordered) {
				s = a.waiting
			}
		})
		if s == nil || answered != (comesAfter(s.Name) || s.cancels) || step.NoReply && s.Name == StepReplyLost {
			return wire.Pass
		}
		p := a.owner(step.Conn)
		if !s.may(p) || !s.due(a.label(p, step)) {
			return wire.Pass
		}
		defer s.working.Done()
		s.count(1)
		defer s.count(-1)
		return s.spring(ctx, p, step.Name)
	}
}

// label is the same for all copies of a process, and for those that are equal.
func (a *chaining) label(p *application.Process, s wire.Step) string {
	all := a.Supervisor.Processes()
	if i := slices.IndexFunc(all, func(first *application.Process) bool {
		return p != nil && first.Run == p.Run && strings.HasPrefix(p.Name(), first.Name()+"-")
	}); i >= 0 {
		p = all[i]
	}
	return Step{Process: a.Equal.nameOf(p), Name: s.Name}.Label()
}

// may reports whether the fault can meet a step of this process. p is nil for a command.
func (s *strike) may(p *application.Process) bool {
	switch {
	case s.Order == nil:
		return p != nil && IsWorker(p.Program)
	case s.cancels:
		_, succeeded := s.Customers.Order(s.aim)
		return succeeded && p != nil
	case s.Name == KilledBeforeStep, s.Name == KilledAfterStep:
		return p != nil && p.Program.Kill
	}
	return true
}

// due takes a step, unless it is to be skipped. The link then names it, so that it meets the same one
// in a run with fewer faults.
func (s *strike) due(label string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.waiting != s, s.open.Err() != nil, s.Target != "" && s.Equal.Label(s.Target) != label:
		return false
	case len(s.passed) < s.Skip:
		s.passed = append(s.passed, label)
		return false
	}
	s.waiting, s.Target, s.Skip = nil, label, len(slices.DeleteFunc(s.passed, func(other string) bool { return other != label }))
	s.working.Add(1)
	return true
}

func (s *strike) spring(ctx context.Context, p *application.Process, step string) wire.Action {
	process, _ := strings.CutSuffix(s.Target, ": "+step)
	switch s.Name {
	case CancelledAtStep:
		s.cancel("after "+s.Target, "after "+s.Target)
		return wire.Pass
	case StepSlow:
		s.Supervisor.Note(s.Target, StepHeld)
		defer s.Supervisor.Note(s.Target, StepGoesOn)
		s.begins("%s of %s is slow", step, process)
		sleep.For(ctx, s.Lasts.D())
		return wire.Pass
	case StepFails:
		s.begins("%s of %s fails", step, process)
		return wire.Fail
	case StepReplyLost:
		s.begins("%s gets no reply to %s", process, step)
		return wire.Cut
	}
	s.ended(p.Kill(context.WithoutCancel(ctx)))
	s.begins("%s is killed %s %s", process, map[bool]string{true: "after", false: "before"}[comesAfter(s.Name)], step)
	return wire.Cut
}
