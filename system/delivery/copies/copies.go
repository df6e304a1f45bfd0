// Package copies stores which copies of an email a provider has delivered to the recipient's mail server, and which
// have bounced, as long as the email's row exists. An attempt without a reply can leave a second copy.
//
// It must not import the delivery state machine, whose events depend on [DespiteBounce].
package copies

import (
	"context"
	"errors"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// DespiteBounce returns an SQL condition on the row of notifications with this alias: a copy has bounced,
// and another one was delivered and has not.
func DespiteBounce(row string) string {
	return `delivered_despite_bounce(` + row + `.id, ` + row + `.unsettled)`
}

const (
	// sqlWriteDeliveries writes in an order in which batches cannot deadlock. A repeat keeps the first time.
	sqlWriteDeliveries = `-- write_deliveries
INSERT INTO provider_deliveries AS d (notification_id, provider_ids)
SELECT id, array_agg(DISTINCT provider_id) FROM unnest($1::uuid[], $2::text[]) AS c(id, provider_id) GROUP BY id ORDER BY id
ON CONFLICT (notification_id) DO UPDATE SET provider_ids = ARRAY(SELECT DISTINCT unnest(d.provider_ids || EXCLUDED.provider_ids))
WHERE NOT d.provider_ids @> EXCLUDED.provider_ids`

	sqlWithBounce = `-- with_bounce
SELECT (SELECT n.dedupe_key FROM notifications n WHERE n.id = c.id) FROM unnest($1::uuid[]) AS c(id)
WHERE (SELECT true FROM bounced_copies b WHERE b.notification_id = c.id LIMIT 1)`

	sqlWriteBounce = `-- write_bounced_copy
INSERT INTO bounced_copies (notification_id, provider_id) VALUES ($1, $2) ON CONFLICT DO NOTHING`
)

var sqlDeliveryOf = `-- delivery_of
SELECT p.reported_at, ` + DespiteBounce("n") + `
FROM notifications n JOIN provider_deliveries p ON p.notification_id = n.id WHERE n.id = $1`

// DB is a pool or a transaction.
type DB interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// Copy is what a provider made of one attempt.
type Copy struct {
	Email      uuid.UUID
	ProviderID string // as the report names it; empty if it does not
}

// WriteDeliveries records that these copies were delivered. It returns the dedupe keys of those emails that
// also have a bounce, because their outcome may have changed.
func WriteDeliveries(ctx context.Context, db DB, copies ...Copy) ([]string, error) {
	if len(copies) == 0 {
		return nil, nil
	}
	var emails []uuid.UUID
	var providerIDs []string
	for _, c := range copies {
		emails = append(emails, c.Email)
		providerIDs = append(providerIDs, c.ProviderID)
	}
	if _, err := db.Exec(ctx, sqlWriteDeliveries, emails, providerIDs); err != nil {
		return nil, err
	}
	// It is read after the commit, so that of a simultaneous delivery and bounce, at least one sees the other.
	rows, _ := db.Query(ctx, sqlWithBounce, emails) // CollectRows returns its error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// WriteBounce records that a copy has bounced, or that the provider has dropped it. It may be repeated.
func WriteBounce(ctx context.Context, db DB, c Copy) error {
	_, err := db.Exec(ctx, sqlWriteBounce, c.Email, c.ProviderID)
	return err
}

// Delivery is what is known about the arrival of an email.
type Delivery struct {
	ReportedAt    *time.Time // of the first delivery; nil if there is none
	DespiteBounce bool       // see [DespiteBounce]
}

// Of returns the delivery of an email.
func Of(ctx context.Context, db DB, email uuid.UUID) (Delivery, error) {
	rows, _ := db.Query(ctx, sqlDeliveryOf, email) // CollectOneRow returns its error
	d, err := pgx.CollectOneRow(rows, pgx.RowToStructByPos[Delivery])
	if errors.Is(err, pgx.ErrNoRows) {
		return Delivery{}, nil
	}
	return d, err
}
