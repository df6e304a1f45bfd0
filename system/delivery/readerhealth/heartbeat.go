// Package readerhealth tells the services whether a reader of Postfix's log is running and finds their emails.
//
// All times are the database's. It must not import the reader, nor package delivery, whose statements use its conditions.
package readerhealth

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"
)

// sqlBeat keeps healthy_at for a blind reader, so that a healthy reader beside the blind one still counts.
const sqlBeat = `-- log_reader_beat
INSERT INTO log_reader AS r (heartbeat_at, healthy_at)
VALUES (statement_timestamp(), CASE WHEN $1::boolean THEN statement_timestamp() END)
ON CONFLICT (one) DO UPDATE
SET heartbeat_at = excluded.heartbeat_at, healthy_at = coalesce(excluded.healthy_at, r.healthy_at),
  started_at = CASE WHEN r.retired_at IS NULL THEN r.started_at ELSE excluded.started_at END, retired_at = NULL`

const sqlRetire = `-- log_reader_retire
UPDATE log_reader SET retired_at = statement_timestamp(), healthy_at = NULL WHERE one AND retired_at IS NULL`

// Beat stores a reader's heartbeat. A reader calls Beat about once a second. findsEmails says whether its log has
// the emails that were recently sent, and is true if none were sent.
func Beat(ctx context.Context, db *pgxpool.Pool, findsEmails bool) error {
	if _, err := db.Exec(ctx, sqlBeat, findsEmails); err != nil {
		return fmt.Errorf("store the log reader's heartbeat: %w", err)
	}
	return nil
}

// Retire makes the services stop expecting a reader, until the next heartbeat. It reports whether they expected one.
func Retire(ctx context.Context, db *pgxpool.Pool) (bool, error) {
	retired, err := db.Exec(ctx, sqlRetire)
	if err != nil {
		return false, fmt.Errorf("retire the log reader: %w", err)
	}
	return retired.RowsAffected() > 0, nil
}
