package reconciler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
)

// Unreachable remembers the rows that lie too far back in the provider's list. The list grows at its front, so they
// stay out of reach until their next attempt.
type Unreachable interface {
	Has(ctx context.Context, row delivery.Row) (bool, error)
	Add(ctx context.Context, row delivery.Row) error
}

const whyUnreachable = "it is too far back in the provider's list"

// reading is the provider's log as the rows of a round see it. Its zero value has not begun.
type reading struct {
	log  Log
	asOf time.Time // the database's clock before the first request: what came into the log later may be missing
}

// prepare makes the reading ready for the next row. Resend's list is read once for all rows, and any other log
// is asked anew for each.
func (rd *reading) prepare(provider Log, now time.Time) {
	list, isList := provider.(*ResendList)
	switch {
	case !isList:
		*rd = reading{log: provider, asOf: now}
	case rd.log == nil:
		*rd = reading{log: list.newReading(), asOf: now}
	}
}

// askLog returns what the delivery log proves. With an error, the result is Failing.
func (r *Reconciler) askLog(ctx context.Context, rd *reading, row delivery.Row, now time.Time) (verdict, error) {
	if r.cfg.Provider == nil {
		return open("there is no delivery log to ask"), nil
	}
	if r.cfg.Unreachable != nil {
		known, err := r.cfg.Unreachable.Has(ctx, row)
		if err != nil {
			return failing(err)
		}
		if known {
			return open(whyUnreachable), nil
		}
	}
	rd.prepare(r.cfg.Provider, now)
	limited, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	page, err := rd.log.Lookup(limited, row)
	switch {
	case errors.Is(err, errOutOfReach) && r.cfg.Unreachable != nil:
		return r.stopLookingUp(ctx, rd, row)
	case err != nil:
		return failing(err)
	}
	return evaluate(row, page, rd.asOf, r.cfg.Bounds), nil
}

func (r *Reconciler) stopLookingUp(ctx context.Context, rd *reading, row delivery.Row) (verdict, error) {
	if row.ChangedAt.After(rd.asOf) {
		return open("the list was read before its last attempt had ended"), nil
	}
	if err := r.cfg.Unreachable.Add(ctx, row); err != nil {
		return failing(err)
	}
	r.cfg.Log.Warn("UNKNOWN email is not looked up again", logging.DedupeKey, row.DedupeKey,
		logging.EventID, row.EventIDText(), logging.Attempts, row.Attempts, "why", whyUnreachable)
	return open(whyUnreachable), nil
}

func failing(err error) (verdict, error) {
	err = fmt.Errorf("delivery log: %w", err)
	return verdict{result: Failing, why: err.Error()}, err
}
