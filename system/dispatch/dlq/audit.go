package dlq

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/sms"
)

// Entry is one line of the audit.
type Entry struct {
	Action  string    `json:"action"` // replay, discard, send-again, found, not-sent, handled
	Version int64     `json:"row_version"`
	Actor   string    `json:"actor"`
	Reason  string    `json:"reason"`
	At      time.Time `json:"at"`
}

// Audit reads table dlq_audit.
type Audit struct{ DB *pgxpool.Pool }

const (
	// Locks the row in the version that the operator saw: if a replay was faster,
	// the discard changes nothing.
	insertAudit = `
WITH seen AS (
  SELECT n.id, n.dedupe_key, n.version FROM notifications n
  WHERE n.id = $2 AND n.version = $3 AND ($1 <> 'discard' OR n.status IN ('DEAD', 'UNKNOWN'))
  FOR UPDATE
)
INSERT INTO dlq_audit (action, notification_id, dedupe_key, row_version, actor, reason)
SELECT $1, id, dedupe_key, version, $4, $5 FROM seen
ON CONFLICT (notification_id, row_version) WHERE action = 'discard' DO NOTHING`

	discardedSQL = `
SELECT a.notification_id FROM dlq_audit a
JOIN unnest($1::uuid[], $2::bigint[]) AS r (id, version) ON a.notification_id = r.id AND a.row_version = r.version
WHERE a.action = 'discard'`

	countDeadLettersSQL = `
SELECT count(*) FROM notifications n
WHERE n.status = 'DEAD' AND n.dlq_published_at IS NOT NULL AND NOT ` + sms.IsRefused + ` AND NOT EXISTS (
  SELECT FROM dlq_audit a WHERE a.action = 'discard' AND a.notification_id = n.id AND a.row_version = n.version)`

	auditOfSQL = `
SELECT action, row_version, actor, reason, at FROM dlq_audit WHERE notification_id = $1 ORDER BY id`
)

// writeAudit reports whether the row was still as the caller saw it.
func writeAudit(ctx context.Context, tx pgx.Tx, action string, r delivery.Row, by Request) (bool, error) {
	tag, err := tx.Exec(ctx, insertAudit, action, r.ID, r.Version, by.Actor, by.Why)
	if err != nil {
		return false, fmt.Errorf("write audit: %w", err)
	}
	return tag.RowsAffected() == 1, nil
}

// Discarded returns the ids of those rows that an operator discarded. A row that
// changed since, because it was replayed, does not count.
func (a Audit) Discarded(ctx context.Context, rows []delivery.Row) (map[uuid.UUID]bool, error) {
	ids, versions := make([]uuid.UUID, len(rows)), make([]int64, len(rows))
	for i, r := range rows {
		ids[i], versions[i] = r.ID, r.Version
	}
	found, err := a.DB.Query(ctx, discardedSQL, ids, versions)
	if err != nil {
		return nil, fmt.Errorf("read discarded emails: %w", err)
	}
	out := map[uuid.UUID]bool{}
	var id uuid.UUID
	if _, err = pgx.ForEachRow(found, []any{&id}, func() error { out[id] = true; return nil }); err != nil {
		return nil, fmt.Errorf("read discarded emails: %w", err)
	}
	return out, nil
}

// CountDeadLetters returns how many dead letters the queue should hold.
func (a Audit) CountDeadLetters(ctx context.Context) (int, error) {
	rows, err := a.DB.Query(ctx, countDeadLettersSQL)
	if err != nil {
		return 0, fmt.Errorf("count dead emails: %w", err)
	}
	n, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[int])
	if err != nil {
		return 0, fmt.Errorf("count dead emails: %w", err)
	}
	return n, nil
}

// Of returns what operators did with one email.
func (a Audit) Of(ctx context.Context, id uuid.UUID) ([]Entry, error) {
	rows, err := a.DB.Query(ctx, auditOfSQL, id)
	if err != nil {
		return nil, fmt.Errorf("read audit of %s: %w", id, err)
	}
	entries, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Entry])
	if err != nil {
		return nil, fmt.Errorf("read audit of %s: %w", id, err)
	}
	return entries, nil
}
