package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"mailproof/harness/overdue"
)

// Task is the work of a [Background] fault, which embeds it: the fault's Inject calls
// Start. It counts as one step; a fault of more steps has a Progress of its own.
type Task struct {
	cancel context.CancelFunc // nil until started
	done   chan struct{}      // closed when the work has ended
	err    error              // what ended it early; read after done
}

// NewTask prepares a task whose work has not begun.
func NewTask() *Task { return &Task{done: make(chan struct{})} }

// errNotRestored marks the error of a fault that left a process killed or paused.
var errNotRestored = errors.New("not restored")

// Start runs work in the background. A panic becomes its error. After Remove, only a panic,
// errNotRestored or a wait for the system that timed out counts as an error.
func (t *Task) Start(ctx context.Context, work func(context.Context) error) {
	ctx, t.cancel = context.WithCancel(ctx)
	go func() {
		defer close(t.done)
		err := guard("in the background", func() error { return work(ctx) })
		if ctx.Err() == nil || errors.Is(err, ErrPanic) || errors.Is(err, errNotRestored) || overdue.In(err) != nil {
			t.err = err
		}
	}()
}

// Done is closed when the work has ended.
func (t *Task) Done() <-chan struct{} { return t.done }

// Progress is one step of one when the work has ended.
func (t *Task) Progress() (made, of int) {
	select {
	case <-t.done:
		return 1, 1
	default:
		return 0, 1
	}
}

// Remove ends the work and waits for the step in progress. It returns the error
// that ended the work early, if any.
func (t *Task) Remove(ctx context.Context) error {
	if t.cancel == nil {
		return nil
	}
	t.cancel()
	select {
	case <-t.done:
		return t.err
	case <-ctx.Done():
		return fmt.Errorf("waiting for the step in progress: %w", ctx.Err())
	}
}

// series is a [Background] fault of a planned number of steps. It keeps what each
// step has shown, for the witness.
type series[T any] struct {
	*Task
	name, target string
	steps        int
	work         func(context.Context) error

	mu   sync.Mutex
	seen []T
}

// newSeries prepares a fault whose work calls add after each step.
func newSeries[T any](name, target string, steps int, work func(context.Context) error) *series[T] {
	return &series[T]{Task: NewTask(), name: name, target: target, steps: steps, work: work}
}

func (s *series[T]) Name() string                     { return s.name }
func (s *series[T]) Target() string                   { return s.target }
func (*series[T]) Available() error                   { return nil }
func (s *series[T]) Inject(ctx context.Context) error { s.Start(ctx, s.work); return nil }

func (s *series[T]) Progress() (made, of int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.seen), s.steps
}

func (s *series[T]) add(shown T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = append(s.seen, shown)
}

// results returns what the steps have shown. It returns an error if some, but not all, planned
// steps were made.
func (s *series[T]) results(steps string) ([]T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.seen); n > 0 && n < s.steps {
		return nil, fmt.Errorf("%d of %d %s were made", n, s.steps, steps)
	}
	return s.seen, nil
}
