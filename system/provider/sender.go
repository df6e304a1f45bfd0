package provider

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// EmailSender sends emails to one mail server (M6-09).
type EmailSender interface {
	// Send makes one attempt, within time limits of its own. It calls beforeCommit, which may be nil, right
	// before the bytes that complete the email: the final dot, or the last byte
	// of the request. If beforeCommit returns an error, or the deadline is over,
	// Send closes the connection without them and returns a [TransientError].
	Send(ctx context.Context, m Message, beforeCommit func() error) (providerID string, err error)
	// Close ends idle connections and rejects further emails. Attempts in progress
	// are finished.
	Close() error
}

// Stage is how far an attempt got.
type Stage string

// The stages of an SMTP session, and of an HTTP request.
const (
	StageRender   Stage = "render" // before any connection
	StageConnect  Stage = "connect"
	StageEHLO     Stage = "ehlo" // the greeting too
	StageSTARTTLS Stage = "starttls"
	StageAuth     Stage = "auth"
	StageMail     Stage = "mail"
	StageRcpt     Stage = "rcpt"
	StageData     Stage = "data"
	StageBody     Stage = "body"
	StageDot      Stage = "dot"
	StageResponse Stage = "response"
)

// Failure is part of every error of Send.
type Failure struct {
	Stage    Stage
	Code     int    // reply code, 0 when there was no reply
	Enhanced string // "4.7.1", or ""
	Err      error
	// RetryAfter is the wait that the server asked for, or 0. Free means that
	// this attempt must not count (429, no connection).
	RetryAfter time.Duration
	Free       bool
	// Unavailable means that the server accepts no email at all now, or that this
	// machine cannot reach it: it is down, silent or busy, or there are too many open files.
	Unavailable bool
	// About and Limit are what the table of replies says. Inferred means that About
	// comes from a [RejectionRun] instead.
	About    About
	Limit    Limit
	Inferred bool
}

// describe masks addresses: errors are logged and stored.
func (f Failure) describe(class string) string {
	text := logText(fmt.Sprint(f.Err))
	if f.Code != 0 {
		return fmt.Sprintf("%s at %s: %d %s: %s", class, f.Stage, f.Code, f.Enhanced, text)
	}
	return fmt.Sprintf("%s at %s: %s", class, f.Stage, text)
}

// TransientError: not accepted, try again later.
type TransientError struct{ Failure }

func (e *TransientError) Error() string { return e.describe("transient") }
func (e *TransientError) Unwrap() error { return e.Err }

// PermanentError: not accepted, and never will be.
type PermanentError struct{ Failure }

func (e *PermanentError) Error() string { return e.describe("permanent") }
func (e *PermanentError) Unwrap() error { return e.Err }

// AmbiguousError: the server may have accepted the email or not.
type AmbiguousError struct{ Failure }

func (e *AmbiguousError) Error() string { return e.describe("ambiguous") }
func (e *AmbiguousError) Unwrap() error { return e.Err }

// SenderRejectedError: the server rejects this client, not this email.
type SenderRejectedError struct{ Failure }

func (e *SenderRejectedError) Error() string { return e.describe("sender rejected") }
func (e *SenderRejectedError) Unwrap() error { return e.Err }

var errClosed = errors.New("the sender is closed")

// notTried is the outcome of an email for which no connection was used.
func notTried(err error) error {
	return &TransientError{Failure{Stage: StageConnect, Err: err, Free: true}}
}

// take waits for a free place in a pool of connections.
func take[T any](ctx context.Context, free <-chan T) (place T, err error) {
	if ctx.Err() == nil { // else select might still choose the place
		select {
		case place = <-free:
			return place, nil
		case <-ctx.Done():
		}
	}
	return place, notTried(fmt.Errorf("no free connection: %w", ctx.Err()))
}

// stillTime looks at the clock itself: in a process that was paused and resumed,
// the timer of ctx may not have fired yet.
func stillTime(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("send ended: %w", err)
	}
	if at, ok := ctx.Deadline(); ok && !time.Now().Before(at) {
		return fmt.Errorf("send ended: %w", context.DeadlineExceeded)
	}
	return nil
}
