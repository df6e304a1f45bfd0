package suppressions

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

const (
	wasSent = `coalesce(n.channel = 'EMAIL' AND n.recipient <> '' AND (n.status IN ('SENT', 'SENDING', 'UNKNOWN') OR n.unsettled > 0), false)`

	// sqlWroteTo looks for an email that may have reached a provider, by the spellings ($1) and hashes ($2) of its
	// recipient. The index notifications_recipient leaves out the emails of campaigns, which cost a lookup
	// for each campaign. coalesce hides the filters from the planner.
	sqlWroteTo = `-- wrote_to
WITH RECURSIVE campaigns (id) AS (
  SELECT min(n.campaign_id) FROM notifications n
  UNION ALL
  SELECT (SELECT min(n.campaign_id) FROM notifications n WHERE n.campaign_id > c.id) FROM campaigns c WHERE c.id IS NOT NULL
)
SELECT EXISTS (
  SELECT FROM unnest($1::text[]) AS spelling, LATERAL (
    SELECT FROM notifications n
    WHERE hashtextextended(CASE WHEN n.channel = 'SMS' THEN right(n.recipient, 7) ELSE lower(btrim(n.recipient)) END, 0) = hashtextextended(lower(spelling), 0)
      AND (n.campaign_id IS NULL OR n.event_id LIKE 'resend:%')
      AND coalesce(lower(btrim(n.recipient)) = lower(spelling), false) AND ` + wasSent + `
    ORDER BY n.created_at DESC LIMIT 1) newest
) OR EXISTS (
  SELECT FROM campaigns c, unnest($2::text[]) AS hash
  WHERE (SELECT ` + wasSent + ` FROM notifications n WHERE n.dedupe_key = 'campaign:' || c.id || ':' || hash))`

	sqlWriteAddressReport = `-- write_address_report
INSERT INTO address_reports (digest) VALUES ($1) ON CONFLICT DO NOTHING`
)

// WroteTo reports whether a stored email may have gone to the address. A provider also reports on the emails of
// other applications.
func WroteTo(ctx context.Context, db delivery.DB, recipient string) (bool, error) {
	if strings.ContainsRune(recipient, 0) { // Postgres refuses a NUL, and the provider would repeat the request
		return false, nil
	}
	rows, _ := db.Query(ctx, sqlWroteTo, address.Spellings(recipient), address.Hashes(recipient)) // the next line returns its error
	wroteTo, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[bool])
	if err != nil {
		return false, fmt.Errorf("look for an email to the address: %w", err)
	}
	return wroteTo, nil
}

// Digest names a report for [Once] by an id that cannot be guessed from an address.
func Digest(id string, reason delivery.SuppressionReason) []byte {
	sum := sha256.Sum256([]byte(string(reason) + ":" + id))
	return sum[:]
}

// Once calls suppress, unless the report with this digest has done so within the retention.
func Once(ctx context.Context, db *pgxpool.Pool, store *delivery.Store, digest []byte, suppress func(*delivery.Store) error) error {
	return onceIn(ctx, db, digest, func(tx pgx.Tx) error { return suppress(store.On(tx)) })
}

// Unsubscribe suppresses a recipient who has left all emails at a provider, as [Once] does. That wish concerns future
// emails, so it needs no earlier one. But without a stored email the address may be a stranger's, and only its hashes
// are stored.
func Unsubscribe(ctx context.Context, db *pgxpool.Pool, digest []byte, recipient string) error {
	wroteTo, err := WroteTo(ctx, db, recipient)
	if err != nil {
		return err
	}
	entries := []delivery.Suppression{{Address: recipient, Reason: delivery.ReasonUnsubscribed}}
	if !wroteTo {
		entries = rowsOf(entries[0])
		entries[0].Address = ""
	}
	return onceIn(ctx, db, digest, func(tx pgx.Tx) error {
		_, err := Import(ctx, tx, entries)
		return err
	})
}

func onceIn(ctx context.Context, db *pgxpool.Pool, digest []byte, suppress func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		written, err := tx.Exec(ctx, sqlWriteAddressReport, digest)
		if err != nil || written.RowsAffected() == 0 {
			return err
		}
		return suppress(tx)
	})
}
