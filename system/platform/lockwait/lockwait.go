// Package lockwait lets the store tell the Kafka consumer which items of a batch wait for locks in Postgres. The consumer
// then need not search for them, which would cost a statement timeout at each step.
package lockwait

import (
	"context"
	"errors"
)

// Error names items of a batch that have timed out alone. It says nothing about the other items.
type Error[T any] struct {
	Items []T
	Err   error
}

func (e *Error[T]) Error() string { return e.Err.Error() }
func (e *Error[T]) Unwrap() error { return e.Err }

type briefKey struct{}

// Brief asks the store to wait for a lock only as long as a concurrent statement may hold it, and then to return an
// [Error]. Unlike a deadline, it leaves the other items all their time.
func Brief(ctx context.Context) context.Context { return context.WithValue(ctx, briefKey{}, true) }

// IsBrief reports whether ctx comes from [Brief].
func IsBrief(ctx context.Context) bool { return ctx.Value(briefKey{}) != nil }

// TimedOut reports that a call has met its deadline, statement_timeout or lock_timeout.
func TimedOut(err error) bool {
	const queryCanceled, lockNotAvailable = "57014", "55P03"
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	server, ok := errors.AsType[interface {
		error
		SQLState() string
	}](err)
	return ok && (server.SQLState() == queryCanceled || server.SQLState() == lockNotAvailable)
}
