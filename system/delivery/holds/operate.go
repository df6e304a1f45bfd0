package holds

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
)

// Entry is a hold as an operator sees it.
type Entry struct {
	// Subject is "booking:ID" or "request:KEY".
	Subject string `json:"subject"`
	// Source is the Kafka record, or empty for a call over HTTP.
	Source string    `json:"source,omitempty"`
	Since  time.Time `json:"since"`
	// Messages are the keys of the unfinished messages that no stored cancellation stops.
	Messages []string `json:"messages"`
	// ParkedEvent is the id of the cancellation if it waits for a decision.
	ParkedEvent int64 `json:"parked_event,omitempty"`
}

const (
	listSQL = `-- list_holds
SELECT h.subject, h.source, h.created_at, ARRAY(
  SELECT n.dedupe_key FROM notifications n
  WHERE (starts_with(h.subject, 'booking:') AND n.booking_id = substr(h.subject, length('booking:') + 1) AND n.booking_id <> ''
      OR n.dedupe_key = ANY(h.subject || ARRAY(SELECT h.subject || ':resend:' || k FROM generate_series(1, 50) AS k)))
    AND n.generation <= h.generation AND n.status NOT IN ('SENT', 'CANCELLED', 'EXPIRED') AND NOT n.cancel_requested
    AND cancellation_of(n.booking_id, n.generation, n.dedupe_key) = 'held'
  ORDER BY 1), 0
FROM (SELECT * FROM cancellation_holds WHERE $1 IN ('', subject) ORDER BY created_at, subject LIMIT nullif($2::integer, 0)) h
ORDER BY h.created_at, h.subject`

	parkedSQL = `-- parked_holds
SELECT p.id FROM parked_events p WHERE p.decided_at IS NULL AND ` + parkedSource + ` = $1`

	ofEventsSQL = `-- holds_of_events
SELECT p.id, h.subject, h.generation FROM parked_events p JOIN cancellation_holds h ON h.source = ` + parkedSource + `
WHERE p.id = ANY($1)`

	liftSQL = `-- lift
DELETE FROM cancellation_holds WHERE subject = $1 AND source = $2`
)

// List returns the holds of a subject, or of all with "", the oldest first. A limit of 0 is none.
func List(ctx context.Context, db delivery.DB, subject string, limit int) ([]Entry, error) {
	rows, _ := db.Query(ctx, listSQL, subject, limit) // CollectRows returns its error
	entries, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Entry])
	for i, e := range entries {
		if err == nil && e.Source != "" { // monolithd has neither Kafka nor parked events
			rows, _ := db.Query(ctx, parkedSQL, e.Source)
			_, err = pgx.ForEachRow(rows, []any{&entries[i].ParkedEvent}, func() error { return nil })
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list holds: %w", err)
	}
	return entries, nil
}

// OfEvents returns what the cancellations among parked events hold, by their ids. The table also
// knows those that only a header named.
func OfEvents(ctx context.Context, db delivery.DB, events []parked.Event) (map[int64]Hold, error) {
	out, ids := map[int64]Hold{}, make([]int64, len(events))
	for i, e := range events {
		ids[i] = e.ID
		if h, ok := OfParked(e); ok {
			out[e.ID] = h
		}
	}
	var id int64
	var subject string
	var generation int
	rows, _ := db.Query(ctx, ofEventsSQL, ids) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&id, &subject, &generation}, func() error {
		if key, ok := strings.CutPrefix(subject, contract.RequestKey("")); ok {
			out[id] = Hold{Key: key}
		} else {
			out[id] = Hold{Booking: strings.TrimPrefix(subject, "booking:"), Generation: generation}
		}
		return nil
	})
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "42P01" { // bookingd has no such table
		err = nil
	}
	if err != nil {
		return nil, fmt.Errorf("find the holds of parked events: %w", err)
	}
	return out, nil
}

// Lift ends a hold without storing its cancellation. A parked one is discarded, or [Adopt] would bring the hold back.
func Lift(ctx context.Context, db *pgxpool.Pool, e Entry, audit parked.Audit) error {
	if e.ParkedEvent != 0 {
		if audit.Why == "" {
			return errors.New("hold not lifted: its parked cancellation would be discarded, so say --why, for the audit")
		}
		if err := (parked.Operator{DB: db}).Discard(ctx, parked.Event{ID: e.ParkedEvent}, audit); err != nil {
			return err
		}
	}
	if _, err := db.Exec(ctx, liftSQL, e.Subject, e.Source); err != nil {
		return fmt.Errorf("lift the hold of %s: %w", e.Subject, err)
	}
	return nil
}
