// Package faults injects failures into Postgres, RabbitMQ, Kafka, the mail server
// and the processes of the tested system, and removes them again.
//
// Each fault is one [Kind] in the table of catalogue.go, with its server, its effect and what it may
// excuse. A new fault is one entry there, and one file with the function that builds its [Outage].
// docs/reference/faults.md is generated from the table.
//
// Every fault has a witness: evidence, from outside the tested system, that it took
// effect. A run that relied on a fault without one is invalid, not green.
//
// Package faults knows the infrastructure (infra), the processes of the target and
// the fakes' control. It must not import system/.
package faults

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"mailproof/harness/evidence"
)

// Fault is one way to break one service.
type Fault interface {
	// Name as printed: "kill-while-held".
	Name() string
	// Available is nil when the fault can be injected here, or says why not; the
	// fault is then recorded as skipped.
	Available() error
	// Inject returns when the fault has taken effect, or was tried.
	Inject(ctx context.Context) error
	// Remove ends the fault. It is called exactly once after every Inject, also one
	// that failed, and must tolerate a fault that has ended by itself.
	Remove(ctx context.Context) error
	// Witness is called when nothing is pending any more. It returns the evidence,
	// from outside the tested system, that the fault took effect, and how often.
	Witness(ctx context.Context) (Witness, error)
}

// Background is a fault that works by itself, step after step, after Inject: the
// faults phase lasts until each of them is done. Embed a [Task] to write one.
type Background interface {
	Fault
	// Done is closed after the last step, or the first that failed.
	Done() <-chan struct{}
	// Progress says how many steps of how many have been made.
	Progress() (made, of int)
}

// Targeted is a fault that names what it breaks, for the report.
type Targeted interface{ Target() string }

// Selective is a fault that delays the emails of some recipients only: see
// [evidence.Fault.Delays].
type Selective interface{ Delays() []string }

// Harmful is a fault that says what it does. Any other has the harm of the built-in [Kind] of its name.
type Harmful interface{ Harm() evidence.Harm }

// OnProcesses is a fault that acts on processes: see [evidence.Fault.Processes].
type OnProcesses interface{ Processes() []string }

// Spanned is a fault that reports its own start and end, in monotonic nanoseconds. A time that
// has not come yet is zero.
type Spanned interface{ Span() (from, to int64) }

// Witness is evidence that a fault took effect.
type Witness struct {
	Text  string // "24 sessions held at dot when notifyd got SIGKILL"; empty: none seen
	Count int
	Keys  []string // emails that it affected, when it affects single emails
	// Held and Refused: see [evidence.Fault].
	Held, Refused []evidence.Span
	// Early and Pause: see [evidence.Fault].
	Early int
	Pause evidence.Pause
}

// ErrPanic marks a panic inside a fault: the harness is broken, not the system.
var ErrPanic = errors.New("panic in a fault")

// Run is one fault's life in a run, as it is recorded. It is used by one
// goroutine.
type Run struct {
	fault   Fault
	clock   func() int64
	record  evidence.Fault
	begun   bool
	removed bool
	err     error
}

// NewRun prepares a run of f; clock gives monotonic nanoseconds.
func NewRun(f Fault, clock func() int64) *Run {
	r := &Run{fault: f, clock: clock, record: evidence.Fault{Name: f.Name()}}
	if t, ok := f.(Targeted); ok {
		r.record.Target = t.Target()
	}
	if s, ok := f.(Selective); ok {
		r.record.Delays = s.Delays()
	}
	if p, ok := f.(OnProcesses); ok {
		r.record.Processes = p.Processes()
	}
	r.record.Harm = harmOf(f)
	return r
}

func harmOf(f Fault) evidence.Harm {
	if h, ok := f.(Harmful); ok && h.Harm().Effect != "" {
		return h.Harm()
	}
	k, _ := Find(BuiltIn, f.Name())
	return k.Harm
}

// Inject injects the fault unless it is not available here. An error of the
// fault is recorded as indeterminate (it may have taken effect partly) and is
// not returned; a panic is returned as [ErrPanic].
func (r *Run) Inject(ctx context.Context) error {
	r.record.Start = r.clock()
	if err := r.fault.Available(); err != nil {
		r.record.Outcome, r.record.Reason = evidence.Skipped, err.Error()
		r.record.End = r.record.Start
		return nil
	}
	r.begun = true
	err := guard(r.fault.Name()+": inject", func() error { return r.fault.Inject(ctx) })
	if err != nil {
		r.err = err
		r.record.Outcome, r.record.Reason = evidence.Indeterminate, "inject: "+err.Error()
		return onlyPanic(err)
	}
	r.record.Outcome = evidence.Installed
	return nil
}

// Wait returns when a [Background] fault has made its last step; at once for any
// other fault, or one that was skipped.
func (r *Run) Wait(ctx context.Context) error {
	c, ok := r.fault.(Background)
	if !ok || r.record.Outcome != evidence.Installed {
		return nil
	}
	select {
	case <-c.Done():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("fault %s: %w", r.fault.Name(), context.Cause(ctx))
	}
}

// isAtWork reports a [Background] fault that has steps left.
func (r *Run) isAtWork() bool {
	c, ok := r.fault.(Background)
	if !ok {
		return false
	}
	select {
	case <-c.Done():
		return false
	default:
		return true
	}
}

// Progress of a series; ok is false for any other fault.
func (r *Run) Progress() (name string, made, of int, ok bool) {
	c, isBackground := r.fault.(Background)
	if !isBackground || r.record.Outcome != evidence.Installed {
		return "", 0, 0, false
	}
	made, of = c.Progress()
	return r.fault.Name(), made, of, true
}

// Remove undoes the fault, once, if it was injected.
func (r *Run) Remove(ctx context.Context) error {
	if !r.begun || r.removed {
		return nil
	}
	r.removed = true
	r.record.Unfinished = r.isAtWork()
	err := guard(r.fault.Name()+": remove", func() error { return r.fault.Remove(ctx) })
	r.record.End = r.clock()
	if err != nil {
		r.err = errors.Join(r.err, err)
		r.record.Outcome = evidence.Indeterminate
		r.record.Reason = join(r.record.Reason, "remove: "+err.Error())
	}
	return onlyPanic(err)
}

// Witness records the fault's witness. Without one the run is invalid.
func (r *Run) Witness(ctx context.Context) error {
	if !r.begun {
		return nil
	}
	var w Witness
	err := guard(r.fault.Name()+": witness", func() (err error) {
		w, err = r.fault.Witness(ctx)
		return err
	})
	if err != nil {
		r.err = errors.Join(r.err, err)
		r.record.Unfinished = true
		r.record.Reason = join(r.record.Reason, "checking its effect: "+err.Error())
		return onlyPanic(err)
	}
	r.record.Witness, r.record.Count, r.record.Keys = w.Text, w.Count, w.Keys
	r.record.Held, r.record.Refused, r.record.Early = w.Held, w.Refused, w.Early
	r.record.Pause = w.Pause
	return nil
}

// Err joins the errors of the fault, of which its record has only the text.
func (r *Run) Err() error { return r.err }

// Record is the fault as it goes into the history.
func (r *Run) Record() evidence.Fault {
	record := r.record
	if s, ok := r.fault.(Spanned); ok && r.begun {
		if from, to := s.Span(); from > 0 {
			record.Start, record.End = from, max(from, to)
		} else if r.removed {
			record.Start = record.End // its turn never came, so it must excuse nothing
		}
	}
	return record
}

// Disable returns f with an Inject and a Remove that do nothing. It is the
// harness's test of itself: a run that relies on f must become invalid.
func Disable(f Fault) Fault { return disabledFault{f} }

type disabledFault struct{ Fault }

func (disabledFault) Inject(context.Context) error { return nil }
func (disabledFault) Remove(context.Context) error { return nil }

func (u disabledFault) Harm() evidence.Harm { return harmOf(u.Fault) }

func (u disabledFault) Target() string {
	if t, ok := u.Fault.(Targeted); ok {
		return t.Target()
	}
	return ""
}

func guard(what string, f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %s: %v\n%s", ErrPanic, what, p, debug.Stack())
		}
	}()
	return f()
}

func onlyPanic(err error) error {
	if errors.Is(err, ErrPanic) {
		return err
	}
	return nil
}

func join(a, b string) string {
	if a == "" {
		return b
	}
	return a + "; " + b
}
