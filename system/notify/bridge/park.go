package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/internal/holds"
	"mailproof/system/parked"
)

// Holds keeps parked events in Postgres. While a cancellation is parked, no claim of what it names
// succeeds (package holds). The emails of a booking are also postponed, as every release does it, so
// that they need no wake-up messages and do not count as late.
type Holds struct{ Pool *pgxpool.Pool }

// heldUntil is the send_after of an email that waits for a decision. It is finite, because the wait
// must fit into a time.Duration.
var heldUntil = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

const (
	// waits: the email n waits for the decision about the parked cancellation p.
	waits = `n.booking_id = p.booking_id AND n.booking_id <> '' AND n.generation <= p.generation
  AND n.status IN ('PENDING', 'FAILED', 'SENDING', 'UNKNOWN', 'DEAD')`

	// The lock makes a decision wait for this statement: it then finds the held rows.
	holdSQL = `
WITH held AS (
  SELECT p.booking_id, p.generation FROM parked_events p
  WHERE p.booking_id = ANY($1) AND p.decided_at IS NULL FOR SHARE
)
UPDATE notifications n SET send_after = $2
FROM held p
WHERE ` + waits + `
RETURNING n.id`

	unheldSQL = `
SELECT DISTINCT n.booking_id FROM parked_events p JOIN notifications n ON ` + waits + `
WHERE p.booking_id IS NOT NULL AND p.decided_at IS NULL AND n.send_after IS DISTINCT FROM $1`

	// decided: no parked cancellation holds the email n. There may have been more than one.
	decided = `NOT EXISTS (
  SELECT FROM parked_events p WHERE p.booking_id = n.booking_id AND p.decided_at IS NULL AND p.generation >= n.generation)`

	// A reminder gets its own time back, which its row also has in next_attempt_at.
	setReleased = `send_after = CASE WHEN n.token = 0 AND n.type <> 'TICKET_CONFIRMATION' THEN n.next_attempt_at END`

	ofBookings = `n.type IN ('TICKET_CONFIRMATION', 'TRANSACTIONAL', 'URGENT', 'SMS', 'URGENT_SMS')`

	releaseSQL = `
UPDATE notifications n SET ` + setReleased + `
WHERE n.booking_id = $1 AND n.booking_id <> '' AND n.send_after = $2 AND ` + decided + `
RETURNING n.id`

	// Somebody deleted the parked event, or bookingd discarded it in a database that both services
	// share. The conditions are those of the index notifications_scheduled.
	releaseRestSQL = `
UPDATE notifications n SET ` + setReleased + `
WHERE ` + ofBookings + ` AND n.send_after = $1 AND n.status IN ('PENDING', 'FAILED')
  AND (n.published_at IS NULL OR n.published_at < n.send_after) AND ` + decided + `
RETURNING n.id`

	// Its worker died while the email was held.
	releaseLeftSQL = `
UPDATE notifications n SET send_after = NULL
WHERE n.status = 'SENDING' AND n.locked_until < now() AND ` + ofBookings + ` AND n.send_after = $1 AND ` + decided + `
RETURNING n.id`
)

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

// Hold implements [Parker].
func (h Holds) Hold(ctx context.Context, bookings []string) ([]uuid.UUID, error) {
	return ids(ctx, h.Pool, holdSQL, bookings, heldUntil)
}

// HoldRest postpones the emails of parked cancellations. It lets those go that wait for no decision
// any more; the sweeper publishes their wake-up messages.
func (h Holds) HoldRest(ctx context.Context) error {
	if err := errors.Join(holds.Adopt(ctx, h.Pool), holds.Release(ctx, h.Pool)); err != nil {
		return err
	}
	rows, err := h.Pool.Query(ctx, unheldSQL, heldUntil)
	if err != nil {
		return fmt.Errorf("find emails of parked cancellations: %w", err)
	}
	bookings, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, booking := range bookings {
		_, failed := h.Hold(ctx, []string{booking})
		err = errors.Join(err, failed)
	}
	_, failed := ids(ctx, h.Pool, releaseRestSQL, heldUntil)
	_, left := ids(ctx, h.Pool, releaseLeftSQL, heldUntil)
	return errors.Join(err, failed, left)
}

// Release lets the emails of a booking be sent, and returns the ids of their rows.
func Release(ctx context.Context, tx pgx.Tx, booking string) ([]uuid.UUID, error) {
	if err := holds.Release(ctx, tx); err != nil {
		return nil, err
	}
	return ids(ctx, tx, releaseSQL, booking, heldUntil)
}

func ids(ctx context.Context, db delivery.DB, sql string, args ...any) ([]uuid.UUID, error) {
	rows, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, fmt.Errorf("emails of parked cancellations: %w", err)
	}
	out, err := pgx.CollectRows(rows, pgx.RowTo[uuid.UUID])
	if err != nil {
		return nil, fmt.Errorf("emails of parked cancellations: %w", err)
	}
	return out, nil
}

// largePayload makes a row as large as Postgres keeps in one piece (2 KB). On a full disk, a small
// row still finds room where that of an event does not.
var largePayload = []byte(`{"name":"` + strings.Repeat("x", 1500) + `"}`)

// Works tests the database: it runs the bridge's statements for a dummy email and rolls back.
func Works(ctx context.Context, pool *pgxpool.Pool, store *delivery.Store) error {
	return parked.Works(ctx, pool, func(tx pgx.Tx) error {
		id := "works:" + uuid.NewString()
		_, err := store.On(tx).Insert(ctx, []delivery.NewRow{{
			DedupeKey: id, BookingID: id, EventID: id, Type: contract.TicketConfirmation, Channel: contract.Email, Generation: 1,
			Payload: largePayload,
		}})
		if err != nil {
			return err
		}
		_, err = store.On(tx).Cancel(ctx, delivery.CancelRequest{BookingID: id, DedupeKey: id, Generation: 1})
		return err
	})
}
