// Package arrival stores which emails a provider has delivered to the recipient's mail server.
// An entry is deleted with its email's row.
package arrival

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// sqlWrite is ordered, so that two batches cannot deadlock.
	sqlWrite = `-- write_deliveries
INSERT INTO provider_deliveries (notification_id) SELECT id FROM unnest($1::uuid[]) AS id ORDER BY id ON CONFLICT DO NOTHING`

	sqlReportedAt = `-- delivery_of
SELECT (SELECT reported_at FROM provider_deliveries WHERE notification_id = $1)`
)

// Write records the delivery of these emails. A repeat keeps the first time.
func Write(ctx context.Context, db *pgxpool.Pool, ids ...uuid.UUID) (err error) {
	if len(ids) > 0 {
		_, err = db.Exec(ctx, sqlWrite, ids)
	}
	return err
}

// ReportedAt returns when the delivery of an email was reported, or nil.
func ReportedAt(ctx context.Context, db *pgxpool.Pool, id uuid.UUID) (at *time.Time, err error) {
	err = db.QueryRow(ctx, sqlReportedAt, id).Scan(&at)
	return at, err
}
