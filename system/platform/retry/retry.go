// Package retry repeats a call to an unavailable dependency until it succeeds:
// nothing is skipped, acked or committed because Postgres or RabbitMQ did not
// answer (A2-12, AC8).
//
// The waits grow to a limit and are jittered, so that not all callers return at
// once. The log names the cause without being flooded.
//
// An error that repeats for one call while the dependency works belongs to that call
// ([ErrOwnFault]): the caller puts its record aside, so that the others continue.
//
// It must not import any other package of the system.
package retry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"mailproof/internal/sleep"
)

// Backoff is how the waits grow: First, doubled each time, up to Max.
type Backoff struct{ First, Max time.Duration }

// Default suits a database or broker that restarts: a second's outage costs
// about a second.
func Default() Backoff { return Backoff{First: 50 * time.Millisecond, Max: 2 * time.Second} }

// Step returns the wait after the n-th failure in a row, n from 1, without jitter.
func (b Backoff) Step(n int) time.Duration {
	step := b.First
	for i := 1; i < n && step < b.Max; i++ {
		step *= 2
	}
	return min(step, b.Max)
}

// After returns the wait after the n-th failure in a row, n from 1: between half
// and the whole of the step. The clock's nanoseconds seed the jitter, so that it repeats in virtual time.
func (b Backoff) After(n int) time.Duration {
	step := b.Step(n)
	jitter := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(n))).Int64N(int64(step/2 + 1))
	return step/2 + time.Duration(jitter)
}

// Counter counts each failure.
type Counter interface{ Wait(duty string) }

// Retrier repeats calls.
type Retrier struct {
	Backoff Backoff
	// Timeout bounds each single call; 0 leaves it to the call. A server that
	// was stopped keeps its connections open and never answers.
	Timeout time.Duration
	Log     *slog.Logger
	Count   Counter // may be nil
	// Works makes a similar call with harmless data, and returns nil if the dependency
	// works. With it, Do returns [ErrOwnFault] instead of repeating a call for ever.
	// May be nil.
	Works func(ctx context.Context) error
}

// ErrOwnFault marks an error whose cause is the data of one call, or the code.
var ErrOwnFault = errors.New("fails for this record only")

const (
	// outageFailures is how many failures in a row count as an outage: 5 s with [Default].
	outageFailures = 8
	// proofs is how often after that the dependency must work between two failures. Once
	// is not enough: an outage can end between the call and the call of Works.
	proofs = 3
)

// Do calls f until it returns nil, or until ctx ends: then it returns ctx's
// error. giveUp, when not nil, names errors that no repetition repairs; such an
// error is returned at once. See also Works.
func (r Retrier) Do(ctx context.Context, duty string, giveUp func(error) bool, f func(context.Context) error) error {
	for n, proven := 1, 0; ; n++ {
		err := r.once(ctx, f)
		if err == nil {
			return nil
		}
		if giveUp != nil && giveUp(err) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r.Works != nil && n > outageFailures {
			proven++
			if r.once(ctx, r.Works) != nil {
				proven = 0
			}
			if proven == proofs {
				return fmt.Errorf("%s: %w: %w", duty, ErrOwnFault, err)
			}
		}
		if r.Count != nil {
			r.Count.Wait(duty)
		}
		if LogWorthy(n) {
			r.Log.Warn("dependency unavailable, retrying", "duty", duty, "failures", n, "error", err)
		}
		if err := Sleep(ctx, r.Backoff.After(n)); err != nil {
			return err
		}
	}
}

func (r Retrier) once(ctx context.Context, f func(context.Context) error) error {
	if r.Timeout <= 0 {
		return f(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return f(ctx)
}

// LogWorthy picks the 1st, 2nd, 4th, 8th, … failure in a row: an outage of an hour
// must not fill the log.
func LogWorthy(n int) bool { return n&(n-1) == 0 }

// Sleep is [sleep.For] for callers that return the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	sleep.For(ctx, d)
	return ctx.Err()
}
