package delivery

import (
	"cmp"
	"context"
	"fmt"
	"uuid"
)

// A cancellation leaves a tombstone only under the keys that it names. A booking's other rows, such
// as a reminder, are compared with table cancelled_bookings when they are made. The booking's lock
// orders the two: either the insert sees the cancellation, or cancel_booking sees the row.

// bookingLocks is the first key of these advisory locks: "book".
const bookingLocks = `1651470187`

const sqlShareBookings = `-- share_bookings
SELECT pg_advisory_xact_lock_shared(` + bookingLocks + `, hashtext(b)) FROM unnest($1::text[]) AS b ORDER BY hashtext(b)`

const sqlCancelledBefore = `-- cancelled_before
SELECT ` + columns + ` FROM notifications n
WHERE ` + among + `
  AND n.generation <= (SELECT c.generation FROM cancelled_bookings c WHERE c.booking_id = n.booking_id)`

// InsertUnlessCancelled is [Intake.Insert], and cancels each new row whose booking was cancelled
// before, in one transaction.
func (s Intake) InsertUnlessCancelled(ctx context.Context, rows []NewRow) (out []Inserted, err error) {
	err = s.atomically(ctx, func(tx table) error {
		out, err = s.on(tx).insertUnlessCancelled(ctx, rows)
		return err
	})
	return out, err
}

func (s Intake) insertUnlessCancelled(ctx context.Context, rows []NewRow) ([]Inserted, error) {
	var bookings []string
	for _, r := range rows {
		if r.BookingID != "" {
			bookings = append(bookings, r.BookingID)
		}
	}
	if len(bookings) == 0 {
		return s.Insert(ctx, rows)
	}
	if _, err := s.db.Exec(ctx, sqlShareBookings, bookings); err != nil {
		return nil, fmt.Errorf("lock %d bookings: %w", len(bookings), err)
	}
	out, err := s.Insert(ctx, rows)
	if err != nil {
		return nil, err
	}
	var made []uuid.UUID
	for _, i := range out {
		if i.New {
			made = append(made, i.ID)
		}
	}
	late, err := s.rows(ctx, sqlCancelledBefore, binary(made))
	if err != nil {
		return nil, fmt.Errorf("find cancelled bookings: %w", err)
	}
	cancelled, err := s.cancelRows(ctx, late)
	if err != nil {
		return nil, fmt.Errorf("cancel %d rows of cancelled bookings: %w", len(late), err)
	}
	statuses := make(map[uuid.UUID]Status, len(cancelled))
	for _, c := range cancelled {
		statuses[c.Row.ID] = c.Row.Status
	}
	for i := range out {
		out[i].Status = cmp.Or(statuses[out[i].ID], out[i].Status)
	}
	return out, nil
}
