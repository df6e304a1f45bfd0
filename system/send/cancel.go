package send

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/sendagain"
)

// Outcome says whether a cancellation was in time.
type Outcome string

const (
	// Cancelled: nothing was sent, and nothing will be, even if the request comes later.
	Cancelled Outcome = "cancelled"
	// TooLate: the email, or an operator's copy of it, was sent.
	TooLate Outcome = "too-late"
	// Undecided: an attempt is running, or its outcome is unknown. No attempt starts after the commit.
	// Cancel again in a later transaction to learn the outcome.
	Undecided Outcome = "undecided"
)

// errUndecided rolls a cancellation back to its savepoint.
var errUndecided = errors.New("an attempt is running or unresolved")

// Cancel cancels the email of a key in tx. The outcome holds once tx has committed. It may be repeated.
//
// If another open transaction has used the key, it waits for that one. Its own errors are [ErrInvalid] and
// [ErrNoMonolithd].
func Cancel(ctx context.Context, tx pgx.Tx, key string) (Outcome, error) {
	if err := contract.CheckRequestKey(key); err != nil {
		return "", fmt.Errorf("send: %w: %w", ErrInvalid, err)
	}
	var outcome Outcome
	err := inSavepoint(ctx, tx, func(store *delivery.Store) error {
		got, err := store.CancelRequested(ctx, key)
		if err != nil {
			return err
		}
		var isUnresolved bool
		outcome, isUnresolved = outcomeOf(got)
		if isUnresolved {
			return errUndecided
		}
		return nil
	})
	// A worker must be able to record its attempt while tx lasts, and an UNKNOWN email needs an alert. So such a row
	// does not stay locked: a hold forbids further attempts, and monolithd stores the cancellation.
	if errors.Is(err, errUndecided) {
		err = inSavepoint(ctx, tx, func(store *delivery.Store) error { return store.HoldRequest(ctx, key) })
	}
	if err != nil {
		return "", fmt.Errorf("send: %w", err)
	}
	return outcome, nil
}

// outcomeOf reads all sendings of a request after its cancellation. One may be sent while another is unresolved.
func outcomeOf(got delivery.Requested) (outcome Outcome, isUnresolved bool) {
	var isSent bool
	for _, sending := range append([]delivery.Requested{got}, got.Resends...) {
		switch sendagain.OfRow(string(sending.Row.Status), nil) {
		case sendagain.Sent:
			isSent = true
		case sendagain.Waiting, sendagain.Unknown:
			isUnresolved = true
		default:
		}
	}
	switch {
	case isSent:
		return TooLate, isUnresolved
	case isUnresolved:
		return Undecided, true
	default:
		return Cancelled, false
	}
}
