package readerwatch

import (
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/readerhealth"
)

const (
	// maxCheckGap is three intervals. After a longer gap between the checks of all processes, Postgres may have been
	// unavailable to the reader too. A check writes, so that it also fails while Postgres is read-only.
	maxCheckGap = `interval '15 seconds'`
	// reconnectTime is how long the reader has for its first heartbeat after such a gap.
	reconnectTime = `interval '30 seconds'`
	// blindAfter lets a healthy reader count beside a blind reader whose heartbeat happens to be the last.
	blindAfter = `interval '10 seconds'`
)

// sqlCheck returns a [reader].
const sqlCheck = `-- log_reader_check
UPDATE log_reader SET checked_at = statement_timestamp(),
  checked_since = CASE WHEN checked_at < statement_timestamp() - ` + maxCheckGap + ` THEN statement_timestamp() ELSE checked_since END
WHERE one
RETURNING greatest(statement_timestamp() - heartbeat_at, interval '0'),
  coalesce(healthy_at > heartbeat_at - ` + blindAfter + `, false),
  coalesce(healthy_at, started_at),
  retired_at IS NULL AND coalesce(healthy_at, started_at) <= statement_timestamp() - ` + readerhealth.MaxSilence + `
    AND checked_since <= statement_timestamp() - ` + reconnectTime + `,
  retired_at IS NOT NULL`

const isOpenAlert = `kind = '` + string(alerts.LogReaderFailing) + `' AND resolved_at IS NULL`

// sqlResolve ends the alerts of other incidents than $1, or all if the reader is retired ($2). It returns whether an
// alert stays open.
const sqlResolve = `-- log_reader_resolve
WITH resolved AS (
  UPDATE alerts SET resolved_at = statement_timestamp() WHERE ` + isOpenAlert + ` AND (incident <> $1 OR $2)
)
SELECT EXISTS (SELECT FROM alerts WHERE ` + isOpenAlert + ` AND incident = $1 AND NOT $2)`

// sqlUnalerted names the incident as [dlq.Alert] does.
const sqlUnalerted = `-- log_reader_unalerted
SELECT n.id FROM notifications n
WHERE n.status = 'UNKNOWN' AND n.discarded_at IS NULL AND NOT ` + readerhealth.AlertWaits + `
  AND (SELECT true FROM alerts a
    WHERE a.kind = '` + string(alerts.MailUnknown) + `' AND a.dedupe_key = n.dedupe_key AND a.incident = 'version ' || n.version) IS NULL
ORDER BY n.changed_at LIMIT $1`
