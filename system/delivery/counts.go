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
	// OldestDue is for how long the longest waiting of those has been due, by the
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
  coalesce(` + clock + ` - (SELECT min(n.changed_at) FROM notifications n WHERE ` + undecided + ` AND n.type = $1), interval '0')
FROM (SELECT count(*) FILTER (WHERE NOT ` + onHold + `), count(*) AS with_held
  FROM notifications n WHERE n.type = $1 AND ` + waiting + ` AND ` + dueSince + ` <= ` + clock + `) due`

// sqlCountDead counts all types at once: DEAD rows stay for ever, and their index does not have the type.
const sqlCountDead = `-- count_dead
SELECT n.type, count(*), count(*) FILTER (WHERE n.dlq_published_at IS NULL) FROM notifications n
WHERE n.status = 'DEAD' GROUP BY n.type`

type deadCount struct {
	Type             contract.MailType
	All, Unpublished int64
}

// Count counts the rows of a type that are not finished.
func (s Rows) Count(ctx context.Context, t contract.MailType) (Counts, error) {
	counts, err := s.CountEach(ctx, []contract.MailType{t})
	return counts[t], err
}

// CountEach is [Rows.Count] for several types. It reads the DEAD rows only once.
func (s Rows) CountEach(ctx context.Context, types []contract.MailType) (map[contract.MailType]Counts, error) {
	dead, err := collect(ctx, s.db, pgx.RowToStructByPos[deadCount], sqlCountDead)
	if err != nil {
		return nil, fmt.Errorf("count the dead emails: %w", err)
	}
	deadOf := map[contract.MailType]deadCount{}
	for _, d := range dead {
		deadOf[d.Type] = d
	}
	counts := make(map[contract.MailType]Counts, len(types))
	for _, t := range types {
		c := Counts{Dead: deadOf[t].All, DeadUnpublished: deadOf[t].Unpublished}
		res, _ := s.db.Query(ctx, sqlCounts, string(t)) // ForEachRow returns its error
		fields := []any{&c.Waiting, &c.Due, &c.OldestDue, &c.Sending, &c.LeasesExpired, &c.Unknown, &c.OldestUnknown}
		_, err := pgx.ForEachRow(res, fields, func() error {
			counts[t] = c
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("count %s: %w", t, err)
		}
	}
	return counts, nil
}
