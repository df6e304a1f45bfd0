package targets

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
)

// Outbox reads and writes the outbox of bookingd.
type Outbox struct{ db *pgxpool.Pool }

const outboxSQL = `
SELECT event_id::text, coalesce(payload->>'dedupe_key', ''), coalesce(payload->>'booking_id', ''),
       published_at IS NOT NULL, dead_at IS NOT NULL, octet_length(payload::text)
FROM outbox ORDER BY id`

func (o *Outbox) rows(ctx context.Context) ([]evidence.OutboxLeft, error) {
	return query(ctx, o.db, "outbox", outboxSQL, pgx.RowToStructByPos[evidence.OutboxLeft])
}

// A dead event counts as alerted once alerted_at is set.
const deadOutboxSQL = `
SELECT 'dead-outbox', coalesce(payload->>'dedupe_key', ''), alerted_at FROM outbox
WHERE dead_at IS NOT NULL AND alerted_at IS NOT NULL ORDER BY id`

func (o *Outbox) alerts(ctx context.Context) ([]evidence.Alert, error) {
	return query(ctx, o.db, "alerts of dead events", deadOutboxSQL, pgx.RowToStructByPos[evidence.Alert])
}

// eventsSQL has every event that some email must follow, or that is not published yet.
const eventsSQL = `
SELECT coalesce(payload->>'dedupe_key', event_id::text), published_at IS NOT NULL, attempts, coalesce(left(last_error, 80), '')
FROM outbox WHERE dead_at IS NULL`

type event struct {
	Key       string
	Published bool
	Attempts  int
	LastError string
}

func (o *Outbox) events(ctx context.Context) ([]event, error) {
	return query(ctx, o.db, "pending events", eventsSQL, pgx.RowToStructByPos[event])
}

const eventSQL = `
SELECT payload::text FROM outbox WHERE key = $1 AND event_type = $2 AND (payload->>'generation')::int = $3`

// event is the one of that type and generation that the booking's outbox holds.
func (o *Outbox) event(ctx context.Context, booking, eventType string, generation int) ([]byte, error) {
	bodies, err := query(ctx, o.db, eventType+" of "+booking, eventSQL, pgx.RowTo[string], booking, eventType, generation)
	if err != nil {
		return nil, err
	}
	if len(bodies) != 1 {
		return nil, fmt.Errorf("booking %s has %d events %s of generation %d", booking, len(bodies), eventType, generation)
	}
	return []byte(bodies[0]), nil
}

const unpublishedSQL = `SELECT id FROM outbox WHERE key = $1 AND published_at IS NULL`

// awaitPublished returns when no event of the booking waits in the outbox.
func (o *Outbox) awaitPublished(ctx context.Context, booking string) error {
	wait := overdue.Begin(overdue.Response)
	err := infra.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		left, err := query(ctx, o.db, "events of "+booking, unpublishedSQL, pgx.RowTo[int64], booking)
		if err != nil || len(left) == 0 {
			return true, err
		}
		return false, fmt.Errorf("%d events of booking %s are not published", len(left), booking)
	})
	return wait.Ended(ctx, err)
}

// insertBrokenSQL has a topic name that no broker takes.
const insertBrokenSQL = `
INSERT INTO outbox (event_id, topic, key, event_type, payload) VALUES ($1, 'no topic!', $2, 'BookingConfirmed', $3)
ON CONFLICT (event_id) DO NOTHING`

// WriteRefusedEvent writes an event that the broker always rejects into the outbox. It does not
// notify the relay.
func (o *Outbox) WriteRefusedEvent(ctx context.Context, name string) error {
	payload, err := json.Marshal(map[string]string{"dedupe_key": name})
	if err != nil {
		return fmt.Errorf("write a refused event: %w", err)
	}
	digest := sha256.Sum256([]byte(name))
	id := uuid.UUID(digest[:16]) // a repetition after a lost answer writes no second event
	if _, err := o.db.Exec(ctx, insertBrokenSQL, id, name, payload); err != nil {
		return fmt.Errorf("write a refused event: %w", err)
	}
	return nil
}

const deadEventSQL = `
SELECT count(*) FROM outbox WHERE payload->>'dedupe_key' = $1 AND dead_at IS NOT NULL AND alerted_at IS NOT NULL`

// DeadEvent reports whether the event is dead and its alert is recorded.
func (o *Outbox) DeadEvent(ctx context.Context, name string) (bool, error) {
	n, err := query(ctx, o.db, "dead event", deadEventSQL, pgx.RowTo[int], name)
	return err == nil && n[0] == 1, err
}
