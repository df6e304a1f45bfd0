package bridge

import (
	"context"
	"errors"
	"strings"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
)

// Holds keeps parked events in Postgres. While a cancellation is parked, no claim of what it names
// succeeds (package holds).
type Holds struct{ Pool *pgxpool.Pool }

// Park implements [Parker].
func (h Holds) Park(ctx context.Context, events ...parked.Event) error {
	if err := parked.Park(ctx, h.Pool, events...); err != nil {
		return err
	}
	var all []holds.Hold
	for _, e := range events {
		if hold, ok := holds.OfParked(e); ok {
			all = append(all, hold)
		}
	}
	return holds.Put(ctx, h.Pool, all...)
}

// HoldRest makes the holds agree with the parked events, whichever release has parked or decided them.
func (h Holds) HoldRest(ctx context.Context) error {
	return errors.Join(holds.Adopt(ctx, h.Pool), holds.Release(ctx, h.Pool), restorePostponed(ctx, h.Pool))
}

const waitingSQL = `
SELECT id FROM notifications WHERE booking_id = $1 AND booking_id <> '' AND status IN ('PENDING', 'FAILED')`

// Release lets the emails of a booking be sent, and returns the ids of those that wait.
func Release(ctx context.Context, tx pgx.Tx, booking string) ([]uuid.UUID, error) {
	if err := holds.Release(ctx, tx); err != nil {
		return nil, err
	}
	if _, err := ids(ctx, tx, releaseSQL, booking, holds.PostponedUntil()); err != nil {
		return nil, err
	}
	return ids(ctx, tx, waitingSQL, booking)
}

// largePayload makes a row as large as Postgres keeps in one piece (2 KB). On a full disk, a small
// row still finds room where that of an event does not.
var largePayload = []byte(`{"name":"` + strings.Repeat("x", 1500) + `"}`)

// Works tests the database: it runs the bridge's statements for a dummy email and rolls back.
func Works(ctx context.Context, pool *pgxpool.Pool, store *delivery.Store) error {
	return parked.Works(ctx, pool, func(tx pgx.Tx) error {
		id := "works:" + uuid.New().String()
		_, err := store.On(tx).Intake().Insert(ctx, []delivery.NewRow{{
			DedupeKey: id, BookingID: id, EventID: id, Type: contract.TicketConfirmation, Channel: contract.Email, Generation: 1,
			Payload: largePayload,
		}})
		if err != nil {
			return err
		}
		_, err = store.On(tx).Intake().Cancel(ctx, delivery.CancelRequest{BookingID: id, DedupeKey: id, Generation: 1})
		return err
	})
}
