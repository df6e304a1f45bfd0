package delivery

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// Counts of one email type, for metrics.
type Counts struct {
	Waiting int64 // PENDING and FAILED
	Due     int64 // of those, the ones a worker could claim now
	// OldestDue is since when the longest waiting of those is due, by the
	// database's clock; 0 when there is none.
	OldestDue time.Duration
	Sending   int64
	// LeasesExpired are SENDING rows past their lease that no cancellation holds.
	LeasesExpired int64
	Unknown       int64 // without discarded ones
	// OldestUnknown is for how long the longest UNKNOWN one has been so.
	OldestUnknown time.Duration
	Dead          int64
	// DeadUnpublished are DEAD rows without a confirmed dead letter and alert.
	DeadUnpublished int64
}

// sqlCounts reads only partial indexes, so it costs as much as there are unfinished rows.
const sqlCounts = `-- counts
SELECT
  due.with_held + (SELECT count(*) FROM notifications n WHERE n.type = $1 AND ` + waiting + ` AND ` + dueSince + ` > ` + clock + `),
  due.count,
  coalesce(` + clock + ` - (SELECT ` + dueSince + ` FROM notifications n
    WHERE n.type = $1 AND ` + waiting + ` AND ` + dueSince + ` <= ` + clock + ` AND NOT ` + onHold + `
    ORDER BY ` + dueSince + ` LIMIT 1), interval '0'),
  (SELECT count(*) FROM notifications n WHERE n.status = 'SENDING' AND n.type = $1),
  (SELECT count(*) FROM notifications n WHERE n.status = 'SENDING' AND n.type = $1 AND n.locked_until < ` + clock + ` AND NOT ` + onHold + `),
  (SELECT count(*) FROM notifications n WHERE ` + undecided + ` AND n.type = $1),
  coalesce(` + clock + ` - (SELECT min(n.changed_at) FROM notifications n WHERE ` + undecided + ` AND n.type = $1), interval '0'),
  (SELECT count(*) FROM notifications n WHERE n.status = 'DEAD' AND n.type = $1),
  (SELECT count(*) FROM notifications n WHERE n.status = 'DEAD' AND n.dlq_published_at IS NULL AND n.type = $1)
FROM (SELECT count(*) FILTER (WHERE NOT ` + onHold + `), count(*) AS with_held
  FROM notifications n WHERE n.type = $1 AND ` + waiting + ` AND ` + dueSince + ` <= ` + clock + `) due`

// Count counts the rows of a type that are not finished.
func (s *Store) Count(ctx context.Context, t contract.MailType) (Counts, error) {
	res, err := s.db.Query(ctx, sqlCounts, string(t))
	if err != nil {
		return Counts{}, fmt.Errorf("count %s: %w", t, err)
	}
	c, err := pgx.CollectExactlyOneRow(res, pgx.RowToStructByPos[Counts])
	if err != nil {
		return Counts{}, fmt.Errorf("count %s: %w", t, err)
	}
	return c, nil
}
