package outage

import (
	"context"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

const (
	// isWatched is true of tickets and requested emails.
	isWatched = `n.type IN ('TICKET_CONFIRMATION', 'URGENT', 'TRANSACTIONAL') AND n.channel = 'EMAIL'`

	sqlNow = `-- outage_now
SELECT statement_timestamp()`

	// sqlLastAccepted looks after $1 and until $2.
	sqlLastAccepted = `-- outage_last_accepted
SELECT (
  SELECT n.sent_at FROM notifications n
  WHERE n.status = 'SENT' AND n.changed_at > $1 AND n.changed_at <= $2 AND n.sent_at > $1 AND ` + isWatched + `
  ORDER BY n.changed_at DESC LIMIT 1)`

	// sqlFailures looks after $1 and until $2. It leaves out an attempt that a kill interrupted, and an email that had
	// lost an attempt before another was accepted ($3): the retries for a few full mailboxes may be all that a small
	// shop sends for a minute. OFFSET keeps the planner from reading all of notifications.
	sqlFailures = `-- outage_failures
SELECT lower(n.recipient), f.ended_at, f.reply, f.outcome = 'rejected'
FROM failed_attempts f, LATERAL (
  SELECT n.recipient FROM notifications n WHERE n.id = f.notification_id AND n.recipient <> '' AND ` + isWatched + ` OFFSET 0) n
WHERE f.ended_at > $1 AND f.ended_at <= $2 AND f.outcome <> 'interrupted'
  AND coalesce((SELECT min(e.ended_at) FILTER (WHERE e.counted) > $3 FROM failed_attempts e WHERE e.notification_id = f.notification_id), true)
ORDER BY f.ended_at, f.position`

	// sqlUnanswered finds first attempts that began after $1 and until $2, and whose worker is alive. The row does not
	// say when a later attempt began.
	sqlUnanswered = `-- outage_unanswered
SELECT lower(n.recipient), n.first_claimed_at, 'no reply yet', false FROM notifications n
WHERE n.status = 'SENDING' AND n.locked_until > statement_timestamp()
  AND n.token = 1 AND n.first_claimed_at > $1 AND n.first_claimed_at <= $2 AND ` + isWatched + `
ORDER BY n.first_claimed_at LIMIT $3`

	isOpen = `kind = '` + string(alerts.MailOutage) + `' AND resolved_at IS NULL`

	sqlIsOpen = `-- outage_is_open
SELECT EXISTS (SELECT FROM alerts WHERE ` + isOpen + `)`

	// sqlResolve takes the time of the last accepted email.
	sqlResolve = `-- outage_resolve
UPDATE alerts SET resolved_at = $1 WHERE ` + isOpen + ` AND created_at < $1`

	sqlAlerted = `-- outage_alerted
SELECT EXISTS (SELECT FROM alerts WHERE kind = $1 AND dedupe_key = ANY($2::text[]) AND created_at > $3)`
)

func queryValue[T any](ctx context.Context, db delivery.DB, sql string, args ...any) (T, error) {
	rows, _ := db.Query(ctx, sql, args...) // the next line returns its error
	return pgx.CollectExactlyOneRow(rows, pgx.RowTo[T])
}

func queryFailures(ctx context.Context, db delivery.DB, sql string, args ...any) ([]failure, error) {
	rows, _ := db.Query(ctx, sql, args...) // the next line returns its error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[failure])
}
