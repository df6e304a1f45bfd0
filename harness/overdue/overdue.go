// Package overdue marks the error of a wait for the system under test that ended without a result. The runner
// of the scenarios judges such an error as a missed time limit. A wait for a server, a fake or the harness itself is
// never marked, because it says nothing about the system.
//
// The package must import no other package of this module.
package overdue

import (
	"context"
	"errors"
	"time"
)

// Awaited is what a wait was for. It decides what else can explain the timeout.
type Awaited string

const (
	// Response is a process's start, exit or response. It needs Postgres and the brokers.
	Response Awaited = "response"
	// Progress is that of emails which were already requested. It also needs the mail server.
	Progress Awaited = "progress"
	// NextSend is the send of any further email. It also needs customers.
	NextSend Awaited = "next-send"
)

// Error has the text of the error that it marks.
type Error struct {
	Awaited  Awaited
	From, To time.Time
	Err      error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// longWait is how long a wait must have lasted to count although it was cancelled. Some waits have no limit of
// their own, and the runner cancels them at its limit for the whole step.
const longWait = time.Minute

// Wait is one wait for the system.
type Wait struct {
	awaited Awaited
	began   time.Time
}

// Begin notes that a wait begins now.
func Begin(awaited Awaited) Wait { return Wait{awaited: awaited, began: time.Now()} }

// Missed marks err, whose first line says what did not happen.
func (w Wait) Missed(err error) error {
	return &Error{Awaited: w.awaited, From: w.began, To: time.Now(), Err: err}
}

// Ended marks err if time has run out: at the deadline of ctx or of the call itself, or because ctx was cancelled
// after a long wait. Any other error, and nil, is returned as it is.
func (w Wait) Ended(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline && !deadline.After(w.began) {
		return err // something else had used up the time
	}
	timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
	abandoned := ctx.Err() != nil && time.Since(w.began) >= longWait
	if timedOut || abandoned {
		return w.Missed(err)
	}
	return err
}

// In returns the first marked error in the tree of err, or nil.
func In(err error) *Error {
	marked, _ := errors.AsType[*Error](err)
	return marked
}

// Rest returns what was joined to the marked errors in err, or nil if there is nothing else.
func Rest(err error) error {
	if In(err) == nil {
		return err
	}
	switch e := err.(type) { //nolint:errorlint // this walks the tree itself
	case *Error:
		return nil
	case interface{ Unwrap() []error }:
		var rest []error
		for _, joined := range e.Unwrap() {
			rest = append(rest, Rest(joined))
		}
		return errors.Join(rest...)
	default:
		return Rest(errors.Unwrap(err))
	}
}
