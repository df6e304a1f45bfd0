// Package parked stores the events that a Kafka consumer put aside, until an operator
// replays or discards them.
//
// It guarantees that a record is parked once, however often it is read, and that one
// decision is made about it. It knows nothing of what the events mean.
package parked

import (
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/migrate"
)

//go:embed migrations/*.sql
var migrations embed.FS

// Migrate brings the table of the database at url up to date. Several processes may call
// it at once.
func Migrate(ctx context.Context, url string) error { return migrate.UpURL(ctx, url, Schema()) }

// Schema is table parked_events.
func Schema() migrate.Schema {
	return migrate.Schema{
		Name: "parked events", Files: migrations, Dir: "migrations",
		VersionTable: "parked_goose_version", Lock: 0x7061726b6564, // "parked"
	}
}

// Event is a parked record.
type Event struct {
	ID        int64
	Topic     string
	Partition int32
	Offset    int64
	Key       []byte
	Body      []byte
	Reason    string
	ParkedAt  time.Time
	// BookingID is set for a cancellation: the emails of this booking up to Generation
	// wait for the decision.
	BookingID  string
	Generation int
}

// Of returns a record as an event to park. reason must be fit for a database column.
func Of(r *kgo.Record, reason string) Event {
	return Event{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Key: r.Key, Body: r.Value, Reason: reason}
}

// Record returns the event as the consumer received it.
func (e Event) Record() *kgo.Record {
	return &kgo.Record{Topic: e.Topic, Partition: e.Partition, Offset: e.Offset, Key: e.Key, Value: e.Body}
}

// Digest identifies a body by 128 bits of its SHA-256.
func Digest(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:16])
}

const (
	parkSQL = `
INSERT INTO parked_events (topic, partition, "offset", record_key, body, body_digest, reason, booking_id, generation)
VALUES ($1, $2, $3, $4, $5, $6, $7, nullif($8, ''), nullif($9, 0))
ON CONFLICT (topic, partition, "offset", body_digest) DO NOTHING`

	// The range lets the generic plan of selectSQL use an index, which the optional condition does not.
	selectSQL = `
SELECT id, topic, partition, "offset", record_key, body, reason, parked_at, coalesce(booking_id, ''), coalesce(generation, 0)
FROM parked_events
WHERE decided_at IS NULL AND ($1::bigint[] IS NULL OR id = ANY($1)) AND position($2 IN reason) > 0
  AND id >= (SELECT coalesce(min(wanted), 0) FROM unnest($1) wanted)
  AND id <= (SELECT coalesce(max(wanted), 9223372036854775807) FROM unnest($1) wanted)
ORDER BY id
LIMIT $3`

	areRepeatsSQL = `-- parked_repeats
SELECT coalesce((
  SELECT NOT bool_or(p.decided_at IS NULL AND (p.topic, p.partition, p."offset") = (r.topic, r.partition, r."offset"))
  FROM parked_events p
  WHERE p.body_digest = r.digest AND (coalesce(p.record_key, '') = coalesce(r.key, '') OR p.body = '')), false)
FROM unnest($1::text[], $2::integer[], $3::bigint[], $4::text[], $5::bytea[])
  WITH ORDINALITY AS r(topic, partition, "offset", digest, key, position)
ORDER BY r.position`

	decideSQL = `
UPDATE parked_events SET decision = $2, decided_at = clock_timestamp(), actor = $3, why = $4, content = 'expires'
WHERE id = $1 AND decided_at IS NULL`
)

// Park stores all events or none.
func Park(ctx context.Context, db *pgxpool.Pool, events ...Event) error {
	batch := &pgx.Batch{}
	for _, e := range events {
		batch.Queue(parkSQL, e.Topic, e.Partition, e.Offset, e.Key, e.Body, Digest(e.Body), e.Reason, e.BookingID, e.Generation)
	}
	if err := db.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("park %d events: %w", len(events), err)
	}
	return nil
}

// AreRepeats reports for each record whether an event with its key and body was parked before, also one that is decided.
// Of an erased one, only the digest of the body is left to compare.
// An undecided event is no repeat of itself: it is read again after a crash, which may have left its handling unfinished.
func AreRepeats(ctx context.Context, db *pgxpool.Pool, records []*kgo.Record) ([]bool, error) {
	var topics, digests []string
	var partitions []int32
	var offsets []int64
	var keys [][]byte
	for _, r := range records {
		keys = append(keys, r.Key)
		topics = append(topics, r.Topic)
		partitions = append(partitions, r.Partition)
		offsets = append(offsets, r.Offset)
		digests = append(digests, Digest(r.Value))
	}
	rows, _ := db.Query(ctx, areRepeatsSQL, topics, partitions, offsets, digests, keys) // CollectRows returns its error
	repeats, err := pgx.CollectRows(rows, pgx.RowTo[bool])
	if err != nil {
		return nil, fmt.Errorf("find repeats of parked events: %w", err)
	}
	return repeats, nil
}

// Works returns nil if the database carries out try and can commit. Nothing of try remains. A
// rollback would not do: it succeeds while each commit waits for a slow disk or a standby.
func Works(ctx context.Context, db *pgxpool.Pool, probe func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		undone, err := tx.Begin(ctx) // a savepoint
		if err != nil {
			return err
		}
		if err := probe(undone); err != nil {
			return err
		}
		return undone.Rollback(ctx)
	})
}

// Selection chooses events about which nobody has decided.
type Selection struct {
	IDs    []int64 // nil: all
	Reason string  // part of the reason; empty: all
	Limit  int     // 0: all
}

// List returns the selected events, the oldest first.
func List(ctx context.Context, db *pgxpool.Pool, s Selection) ([]Event, error) {
	var limit *int
	if s.Limit > 0 {
		limit = &s.Limit
	}
	rows, err := db.Query(ctx, selectSQL, s.IDs, s.Reason, limit)
	if err != nil {
		return nil, fmt.Errorf("list parked events: %w", err)
	}
	events, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Event])
	if err != nil {
		return nil, fmt.Errorf("list parked events: %w", err)
	}
	return events, nil
}

// Audit is who decides, and why.
type Audit struct{ Actor, Why string }

// errDecided is returned for an event about which somebody has decided meanwhile.
var errDecided = errors.New("somebody else has decided about this event")

// Operator carries out decisions.
type Operator struct {
	DB *pgxpool.Pool
	// Check returns why a body cannot be handled, or nil.
	Check func(body []byte) error
	// Handle processes a record as the consumer does, and returns what fails.
	Handle func(ctx context.Context, r *kgo.Record) error
	// Release runs in the transaction of each decision; what it returns runs after the
	// commit. It may be nil.
	Release func(ctx context.Context, tx pgx.Tx, e Event) (after func(context.Context) error, err error)
}

// Replay handles an event as if it arrived now, with another body if that is not nil. If it
// fails, the event stays parked. It may be repeated.
func (o Operator) Replay(ctx context.Context, e Event, body []byte, a Audit) error {
	r := e.Record()
	if body != nil {
		r.Value = body
	}
	err := o.Check(r.Value)
	if err == nil {
		err = o.Handle(ctx, r)
	}
	if err != nil {
		return fmt.Errorf("event %d stays parked: %w", e.ID, err)
	}
	return o.decide(ctx, e, "replayed", a)
}

// Discard gives an event up.
func (o Operator) Discard(ctx context.Context, e Event, a Audit) error {
	return o.decide(ctx, e, "discarded", a)
}

func (o Operator) decide(ctx context.Context, e Event, decision string, a Audit) error {
	after := func(context.Context) error { return nil }
	err := pgx.BeginFunc(ctx, o.DB, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, decideSQL, e.ID, decision, a.Actor, a.Why)
		if err == nil && tag.RowsAffected() == 0 {
			err = errDecided
		}
		if err != nil || o.Release == nil {
			return err
		}
		after, err = o.Release(ctx, tx, e)
		return err
	})
	if err != nil {
		return fmt.Errorf("event %d is not %s: %w", e.ID, decision, err)
	}
	return after(ctx)
}
