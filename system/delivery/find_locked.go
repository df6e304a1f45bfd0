package delivery

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// These statements return the keys of a batch that would have to wait for the lock of a row. They wait for none. Their
// scalar subqueries find each row by an index, however small the table was when Postgres made the plan.
const (
	rowIsLocked = `(SELECT true FROM notifications free WHERE free.id = n.id FOR NO KEY UPDATE SKIP LOCKED) IS NULL`

	sqlLockedBookings = `-- locked_bookings
SELECT u.key FROM unnest($1::text[], $2::text[], $3::integer[]) AS u(key, booking_id, generation)
WHERE (SELECT bool_or(` + rowIsLocked + `) FROM notifications n
  WHERE n.booking_id = u.booking_id AND n.booking_id <> '' AND n.generation <= u.generation)`

	requestIsLocked = `(SELECT true FROM notification_requests r WHERE r.dedupe_key = u.key)
  AND (SELECT true FROM notification_requests r WHERE r.dedupe_key = u.key FOR NO KEY UPDATE SKIP LOCKED) IS NULL`

	sqlLockedRequests = `-- locked_requests
SELECT u.key FROM unnest($1::text[]) AS u(key) WHERE ` + requestIsLocked

	sqlLockedCancellations = `-- locked_cancellations
SELECT u.key FROM unnest($1::text[]) AS u(key) WHERE (` + requestIsLocked + `)
  OR (SELECT ` + cancellable + ` AND ` + rowIsLocked + ` FROM notifications n WHERE n.dedupe_key = u.key)`
)

// lockProbe is one of these statements for one batch.
type lockProbe struct {
	sql  string
	keys []string // the dedupe key of each item, as $1
	args []any    // the further parameters
}

func bookingsProbe(all []CancelRequest) lockProbe {
	var keys, bookings []string
	var generations []int
	for _, c := range all {
		keys = append(keys, c.DedupeKey)
		bookings = append(bookings, c.BookingID)
		generations = append(generations, c.Generation)
	}
	return lockProbe{sql: sqlLockedBookings, keys: keys, args: []any{bookings, generations}}
}

func (p lockProbe) lockedKeys(ctx context.Context, db DB) ([]string, error) {
	return collect(ctx, db, pgx.RowTo[string], p.sql, append([]any{p.keys}, p.args...)...)
}
