package suppressions

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

// pageSize is how many entries one statement reads.
const pageSize = 1000

const (
	sqlPage = `-- page_of_suppressions
SELECT address, address_hash, reason, created_at, other_spelling FROM suppressions WHERE address_hash > $1 ORDER BY address_hash LIMIT $2`

	// sqlImport never changes an address, so that an erased one does not come back. Ordered, so that two imports
	// cannot deadlock. xmax is 0 in a row that was inserted.
	sqlImport = `-- import_suppressions
WITH written AS (
  INSERT INTO suppressions AS x (address_hash, address, other_spelling, reason, created_at)
  SELECT u.hash, max(u.address), bool_and(u.other), ($6::text[])[max(array_position($6::text[], u.reason))], coalesce(min(u.since), statement_timestamp())
  FROM unnest($1::text[], $2::text[], $3::bool[], $4::text[], $5::timestamptz[]) AS u(hash, address, other, reason, since)
  GROUP BY u.hash ORDER BY u.hash
  ON CONFLICT (address_hash) DO UPDATE SET reason = EXCLUDED.reason
  WHERE array_position($6::text[], x.reason) < array_position($6::text[], EXCLUDED.reason)
  RETURNING x.other_spelling, x.xmax = 0 AS inserted
)
SELECT count(*) FROM written WHERE inserted AND NOT other_spelling`

	sqlLiftBounces = `-- lift_bounces
WITH lifted AS (
  DELETE FROM suppressions WHERE address_hash = ANY($1::text[]) AND reason = 'bounced' RETURNING other_spelling
)
SELECT count(*) FROM lifted WHERE NOT other_spelling`
)

// Export calls each for every entry of the list. Another spelling comes last, and only if no exported address
// implies it, as is the case after an erasure.
func Export(ctx context.Context, db delivery.DB, each func(delivery.Suppression) error) error {
	var spellings []delivery.Suppression
	implied := map[string]delivery.SuppressionReason{} // by hash
	err := eachPage(ctx, db, func(page []delivery.Suppression) error {
		for _, entry := range page {
			if entry.OtherSpelling {
				spellings = append(spellings, entry)
				continue
			}
			for _, row := range rowsOf(entry)[1:] {
				implied[row.Hash] = row.Reason
			}
			if err := each(entry); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, entry := range spellings {
		if implied[entry.Hash] == entry.Reason {
			continue
		}
		if err := each(entry); err != nil {
			return err
		}
	}
	return nil
}

// Import stores entries that have a reason, and an address or a hash. It returns how many were not suppressed
// before. It replaces a reason only by a stronger one, and may be repeated.
func Import(ctx context.Context, db delivery.DB, entries []delivery.Suppression) (int, error) {
	var hashes, addresses, reasons []string
	var others []bool
	var times []zeronull.Timestamptz
	for _, entry := range entries {
		for _, row := range rowsOf(entry) {
			hashes = append(hashes, row.Hash)
			addresses = append(addresses, row.Address)
			others = append(others, row.OtherSpelling)
			reasons = append(reasons, string(row.Reason))
			times = append(times, zeronull.Timestamptz(row.Since))
		}
	}
	made, err := count(ctx, db, sqlImport, hashes, addresses, others, reasons, times, delivery.SuppressionReasons())
	if err != nil {
		return 0, fmt.Errorf("import suppressions: %w", err)
	}
	return made, nil
}

// rowsOf returns the rows that store an entry: its own, and then those of its other spellings.
func rowsOf(entry delivery.Suppression) []delivery.Suppression {
	if entry.Address == "" {
		return []delivery.Suppression{entry}
	}
	var rows []delivery.Suppression
	for i, hash := range address.Hashes(entry.Address) {
		rows = append(rows, delivery.Suppression{Hash: hash, Reason: entry.Reason, Since: entry.Since, OtherSpelling: i > 0})
	}
	if entry.Reason != delivery.ReasonErased {
		rows[0].Address = address.Canonical(entry.Address)
	}
	return rows
}

// LiftBounces lifts the bounces that were suppressed at or after since, and before until unless that is zero. It
// returns their number, also after an error.
func LiftBounces(ctx context.Context, db delivery.DB, since, until time.Time) (lifted int, err error) {
	err = eachPage(ctx, db, func(page []delivery.Suppression) error {
		var hashes []string
		for _, entry := range page {
			isBeforeEnd := until.IsZero() || entry.Since.Before(until)
			if isBeforeEnd && !entry.Since.Before(since) {
				hashes = append(hashes, entry.Hash)
			}
		}
		n, err := count(ctx, db, sqlLiftBounces, hashes)
		if err != nil {
			return fmt.Errorf("lift bounces: %w", err)
		}
		lifted += n
		return nil
	})
	return lifted, err
}

func eachPage(ctx context.Context, db delivery.DB, each func([]delivery.Suppression) error) error {
	for after := ""; ; {
		rows, _ := db.Query(ctx, sqlPage, after, pageSize) // CollectRows returns its error
		page, err := pgx.CollectRows(rows, scanEntry)
		if err != nil {
			return fmt.Errorf("read suppressions: %w", err)
		}
		if len(page) == 0 {
			return nil
		}
		if err := each(page); err != nil {
			return err
		}
		after = page[len(page)-1].Hash
	}
}

func scanEntry(row pgx.CollectableRow) (s delivery.Suppression, err error) {
	err = row.Scan(&s.Address, &s.Hash, &s.Reason, &s.Since, &s.OtherSpelling)
	return s, err
}

func count(ctx context.Context, db delivery.DB, sql string, args ...any) (int, error) {
	rows, _ := db.Query(ctx, sql, args...) // CollectExactlyOneRow returns its error
	return pgx.CollectExactlyOneRow(rows, pgx.RowTo[int])
}
