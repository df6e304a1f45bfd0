package faults

import (
	"context"
	"time"

	"mailproof/internal/sleep"
)

// Outage is one fault in one run of an [Application].
type Outage struct {
	// Unavailable is nil, or says why the fault cannot be injected into this application.
	Unavailable error
	// Prepare arms the fault before the first order.
	Prepare func(context.Context) error
	// Inject runs beside the orders, and returns when the fault has ended.
	Inject func(context.Context) (Witness, error)
	// Later returns the witness of rules that stay after Inject, before Cleanup. May be nil.
	Later func() Witness
	// Cleanup comes after the run.
	Cleanup func(context.Context) error
}

// maker is a [Kind.Make].
type maker = func(*Application, Params) Outage

// Params is how a fault is injected. A fault ignores what it has no use for.
type Params struct {
	// ID names its rules. No other fault of the run has it.
	ID string
	// Lasts replaces [LongServiceFault]; 0 does not.
	Lasts time.Duration
	// Wait limits the wait for a session or an answer. After it, the fault has no witness.
	Wait time.Duration
	// Patience shortens the wait behind a silent connection; 0 does not.
	Patience time.Duration
}

// Witness is evidence, from outside the application, that a fault took effect.
type Witness struct {
	Text  string // empty: none seen
	Count int
	// Rejected are the addresses that the mail server refuses permanently: see [evidence.RejectedAddress].
	Rejected []string
	// Deferred is an address that gets 450 until the fault is cleaned up.
	Deferred string
	// Silence is set if a connection still waits for an answer: see [evidence.WaitingEmail].
	Silence *Silence
	// Note is a sentence about what the fault had to leave untested.
	Note string
}

// lastFor returns after d, or with the error of a context that ends before.
func lastFor(ctx context.Context, d time.Duration) error {
	if !sleep.For(ctx, d) {
		return ctx.Err()
	}
	return nil
}
