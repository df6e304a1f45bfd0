package support

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/dispatch/sms"
	"mailproof/system/ops/trace"
)

const (
	newestChange = ` AND (n.changed_at, n.id) < ($1, $2) ORDER BY n.changed_at DESC, n.id DESC LIMIT $3`

	// sqlDead leaves out the SMS that a cap refused: the cap has one alert for all of them.
	sqlDead = `-- dead
SELECT n.changed_at, n.id FROM notifications n
WHERE n.status = 'DEAD' AND NOT ` + sms.IsRefused + ` AND (
  SELECT true FROM dlq_audit a WHERE a.action = 'discard' AND a.notification_id = n.id AND a.row_version = n.version) IS NULL` + newestChange

	sqlUnknown = `-- unknown
SELECT n.changed_at, n.id FROM notifications n WHERE n.status = 'UNKNOWN' AND n.discarded_at IS NULL` + newestChange

	// isBounce follows the event of a report. The index provider_reports_bounced has the same condition.
	isBounce = ` IN ('bounced', 'suppressed', 'failed')`
)

var (
	// unhandled is true of a bounced or expired row that needs a person. Only the newest sending counts: if that
	// is waiting, dead or unknown, the first screen has it elsewhere. An urgent message is useless after a day.
	unhandled = `n.type <> 'MARKETING' AND n.recipient <> ''
  AND (n.type NOT IN ('` + string(contract.Urgent) + `', '` + string(contract.UrgentTextMessage) + `')
    OR n.changed_at > statement_timestamp() - interval '1 day')
  AND cancellation_of(n.booking_id, n.generation, n.dedupe_key) <> 'stored'
  AND (SELECT true FROM dlq_audit a WHERE a.notification_id = n.id AND a.action = 'handled' LIMIT 1) IS NULL
  AND (SELECT true FROM notifications later WHERE later.dedupe_key = split_part(n.dedupe_key, ':resend:', 1) || ':resend:' ||
    coalesce(substring(n.dedupe_key FROM ':resend:(\d{1,2})$')::int + 1, 1)) IS NULL
  AND CASE WHEN n.dedupe_key LIKE '%:resend:%' THEN NOT ` + anySendingArrived + ` ELSE true END`

	// anySendingArrived leaves out the earlier sendings to another address, because that one was wrong.
	anySendingArrived = `coalesce((
  SELECT bool_or(s.status = 'SENT' AND (SELECT true FROM provider_reports b WHERE b.notification_id = s.id AND b.event` + isBounce + ` LIMIT 1) IS NULL
    OR s.status = 'SENT' AND ` + copies.DespiteBounce("s") + `)
  FROM notifications s WHERE (s.recipient = n.recipient OR s.created_at > n.created_at)
  AND s.dedupe_key = ANY(split_part(n.dedupe_key, ':resend:', 1) || ARRAY(
    SELECT split_part(n.dedupe_key, ':resend:', 1) || ':resend:' || k FROM generate_series(1, 50) AS k))), false)`

	sqlExpired = `-- expired
SELECT n.changed_at, n.id FROM notifications n WHERE n.status = 'EXPIRED' AND ` + unhandled + newestChange

	// sqlBounced lists a row once, by its first report.
	sqlBounced = `-- bounced
SELECT r.told_at, r.notification_id FROM provider_reports r
WHERE r.event` + isBounce + ` AND NOT r.marketing AND (r.told_at, r.notification_id) < ($1, $2)
  AND r.event = (SELECT f.event FROM provider_reports f
    WHERE f.notification_id = r.notification_id AND f.event` + isBounce + ` ORDER BY f.told_at, f.event LIMIT 1)
  AND (SELECT n.status = 'SENT' AND NOT ` + copies.DespiteBounce("n") + ` AND ` + unhandled + ` FROM notifications n WHERE n.id = r.notification_id)
ORDER BY r.told_at DESC, r.notification_id DESC LIMIT $3`

	sqlArrived = `-- arrived
SELECT ` + anySendingArrived + ` FROM notifications n WHERE n.id = $1`
)

const (
	sqlHandled = `-- handled
INSERT INTO dlq_audit (action, notification_id, dedupe_key, row_version, actor, reason)
SELECT 'handled', n.id, n.dedupe_key, n.version, $2, $3 FROM notifications n WHERE n.dedupe_key = $1 AND n.status IN ('SENT', 'EXPIRED')`

	// sqlParked reads no body.
	sqlParked = `-- parked
SELECT ` + trace.ParkedColumns + ` FROM parked_events WHERE decided_at IS NULL AND id > $1 ORDER BY id LIMIT $2`

	// sqlAccountAlerts returns the newest alert of the last day for each kind in $1 and subject.
	sqlAccountAlerts = `-- account_alerts
SELECT * FROM (
  SELECT DISTINCT ON (kind, dedupe_key) kind, dedupe_key, details, created_at FROM alerts
  WHERE kind = ANY($1::text[]) AND created_at > statement_timestamp() - interval '1 day'
  ORDER BY kind, dedupe_key, created_at DESC) newest
ORDER BY created_at DESC LIMIT $2`

	// sqlLock takes the first sending first, as a cancellation and a send-again do.
	sqlLock = `-- lock
SELECT FROM notifications n WHERE n.dedupe_key IN ($1, split_part($1, ':resend:', 1)) ORDER BY n.dedupe_key FOR UPDATE`

	// sqlState changes with each transition of any sending of a message, and with each entry in their audit.
	sqlState = `-- state
SELECT coalesce(string_agg(concat_ws('.', n.id, n.version, (SELECT count(*) FROM dlq_audit a WHERE a.notification_id = n.id)), ' ' ORDER BY n.id), '')
FROM notifications n WHERE n.dedupe_key = ANY(split_part($1, ':resend:', 1) || ARRAY(
  SELECT split_part($1, ':resend:', 1) || ':resend:' || k FROM generate_series(1, 50) AS k))`
)

// collect runs a statement whose columns are the fields of T.
func collect[T any](ctx context.Context, db delivery.DB, sql string, args ...any) ([]T, error) {
	rows, _ := db.Query(ctx, sql, args...) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[T])
	if err != nil {
		return nil, fmt.Errorf("read %T: %w", all, err)
	}
	return all, nil
}
