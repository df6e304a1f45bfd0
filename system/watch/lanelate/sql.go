package lanelate

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

const (
	clock = `statement_timestamp()`

	// since is when the wait of a row began. A trigger keeps uncounted_wait and delay_counts (migration 00036).
	since = `greatest(n.created_at, n.send_after) + n.uncounted_wait`

	// dueSince is the expression of the index notifications_waiting.
	dueSince = `coalesce(greatest(n.next_attempt_at, n.send_after), n.created_at)`

	unexpired = `coalesce(n.expires_at > ` + clock + `, true)`

	wanted = `cancellation_of(n.booking_id, n.generation, n.dedupe_key) = 'none'`

	// untried rows were never claimed. Their wait begins at dueSince, or later if send_after was past when they were stored.
	// coalesce keeps the planner from taking them for rare, and sorting them.
	untried = `n.type = lane.type AND n.status IN ('PENDING', 'FAILED') AND coalesce(n.status = 'PENDING' AND n.token = 0, false)
      AND ` + unexpired

	// tried rows are FAILED, or PENDING again. These are the conditions of the index notifications_tried.
	tried = `n.type = lane.type AND CASE WHEN n.status = 'PENDING' AND n.token > 0 THEN 'FAILED' ELSE n.status END = 'FAILED'
      AND n.type <> 'MARKETING'`

	inRetryDelay = `(coalesce(n.next_attempt_at > ` + clock + `, false) AND NOT coalesce(n.delay_counts, n.attempts = 0 OR n.unsettled > 0))`

	candidate = `SELECT n.booking_id, n.generation, n.dedupe_key, ` + since + ` AS since FROM notifications n`
)

// sqlLongestWaits reads no reminder that is not due. Of a backlog of untried rows it reads the one that fell due first,
// and those that fell due before that one's wait began. OFFSET 0 sorts the others before it asks for their cancellations.
const sqlLongestWaits = `-- longest_waits
SELECT lane.type, greatest(` + clock + ` - least(first_due.since, others.since), interval '0')
FROM unnest((SELECT $1::text[])) lane(type)
LEFT JOIN LATERAL (
  SELECT n.since FROM (
    ` + candidate + ` WHERE ` + untried + ` AND ` + dueSince + ` <= ` + clock + `
    ORDER BY ` + dueSince + ` OFFSET 0
  ) n WHERE ` + wanted + ` LIMIT 1
) first_due ON true
LEFT JOIN LATERAL (
  SELECT n.since FROM (
    ` + candidate + ` WHERE ` + untried + ` AND ` + dueSince + ` < first_due.since
    UNION ALL
    ` + candidate + ` WHERE ` + tried + ` AND ` + unexpired + ` AND NOT ` + inRetryDelay + `
    UNION ALL
    ` + candidate + ` WHERE n.status = 'SENDING' AND n.type = lane.type
    ORDER BY since OFFSET 0
  ) n WHERE ` + wanted + ` LIMIT 1
) others ON true`

// Postgres reads table notifications.
type Postgres struct{ DB delivery.DB }

// LongestWaits takes one look at all lanes, by the database's clock.
func (p Postgres) LongestWaits(ctx context.Context) (Waits, error) {
	var types []string
	for _, lane := range Lanes() {
		types = append(types, string(lane.Type))
	}
	waits := Waits{}
	var mailType contract.MailType
	var wait time.Duration
	rows, _ := p.DB.Query(ctx, sqlLongestWaits, types) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&mailType, &wait}, func() error {
		waits[mailType] = wait
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the longest waits: %w", err)
	}
	return waits, nil
}
