package bridge

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
)

// Earlier releases also moved the send_after of a held email to [holds.PostponedUntil]. These statements move it back.
const (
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

	// The parked event was deleted, or decided without [Release]. The conditions are those of the index notifications_scheduled.
	releaseRestSQL = `
UPDATE notifications n SET ` + setReleased + `
WHERE ` + ofBookings + ` AND n.send_after = $1 AND n.booking_id <> '' AND n.status IN ('PENDING', 'FAILED')
  AND (n.published_at IS NULL OR n.published_at < n.send_after) AND ` + decided + `
RETURNING n.id`

	// Its worker died while the email was held.
	releaseLeftSQL = `
UPDATE notifications n SET send_after = NULL
WHERE n.status = 'SENDING' AND n.locked_until < now() AND ` + ofBookings + ` AND n.send_after = $1 AND ` + decided + `
RETURNING n.id`
)

// restorePostponed leaves the wake-up messages to the sweeper.
func restorePostponed(ctx context.Context, db delivery.DB) error {
	_, waiting := ids(ctx, db, releaseRestSQL, holds.PostponedUntil())
	_, left := ids(ctx, db, releaseLeftSQL, holds.PostponedUntil())
	return errors.Join(waiting, left)
}

func ids(ctx context.Context, db delivery.DB, sql string, args ...any) ([]uuid.UUID, error) {
	rows, _ := db.Query(ctx, sql, args...) // CollectRows returns its error
	out, err := pgx.CollectRows(rows, pgx.RowTo[uuid.UUID])
	if err != nil {
		return nil, fmt.Errorf("emails of parked cancellations: %w", err)
	}
	return out, nil
}
