// Package arrival stores which emails a provider has delivered to the recipient's mail server, as long as their rows exist.
package arrival

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Write records the delivery of these emails, in an order in which batches cannot deadlock. A repeat keeps the first time.
func Write(ctx context.Context, db *pgxpool.Pool, ids ...uuid.UUID) (err error) {
	if len(ids) > 0 {
		_, err = db.Exec(ctx, `-- write_deliveries
INSERT INTO provider_deliveries (notification_id) SELECT id FROM unnest($1::uuid[]) AS id ORDER BY id ON CONFLICT DO NOTHING`, ids)
	}
	return err
}

// ReportedAt returns when the delivery of an email was reported, or nil.
func ReportedAt(ctx context.Context, db *pgxpool.Pool, id uuid.UUID) (at *time.Time, err error) {
	err = db.QueryRow(ctx, `-- delivery_of
SELECT (SELECT reported_at FROM provider_deliveries WHERE notification_id = $1)`, id).Scan(&at)
	return at, err
}
