package retention

const (
	isDue = ` <= statement_timestamp() - $1::interval`

	sqlSchedule = `-- purge_schedule
INSERT INTO discarded_mails (notification_id, row_version) VALUES ($1, $2) ON CONFLICT DO NOTHING`

	// sqlRows leaves a row alone that was replayed since its discard. A cancellation does not extend the time.
	sqlRows = `-- purge_rows
WITH due AS (
  DELETE FROM discarded_mails WHERE ctid = ANY(ARRAY(
    SELECT ctid FROM discarded_mails WHERE discarded_at` + isDue + ` ORDER BY discarded_at LIMIT $2 FOR UPDATE SKIP LOCKED))
  RETURNING notification_id, row_version
), purged AS (
  UPDATE notifications n SET recipient = '', payload = '{}', last_error = '` + PurgeReason + `'
  FROM due WHERE n.id = due.notification_id AND (n.version = due.row_version OR n.status = 'CANCELLED' OR n.discarded_at IS NOT NULL)
  RETURNING n.id, n.dedupe_key
)
SELECT (SELECT count(*) FROM due), array_agg(id), array_agg(dedupe_key) FROM purged`

	// sqlOtherTables keeps the files that another sending needs. It locks that one: if both ended at
	// once, each would leave the files to the other.
	sqlOtherTables = `-- purge_other_tables
WITH mails AS (
  DELETE FROM notification_mails WHERE notification_id = ANY($1::uuid[])
), reports AS (
  UPDATE provider_reports SET reason = '' WHERE notification_id = ANY($1::uuid[])
), alerted AS (
  UPDATE alerts SET details = '` + PurgeReason + `' WHERE kind = ANY($3::text[]) AND dedupe_key = ANY($2::text[])
)
DELETE FROM notification_attachments a
WHERE a.dedupe_key = ANY(ARRAY(SELECT split_part(k, ':resend:', 1) FROM unnest($2::text[]) AS k)) AND NOT EXISTS (
  SELECT FROM notifications n
  WHERE n.dedupe_key = ANY(a.dedupe_key || ARRAY(SELECT a.dedupe_key || ':resend:' || k FROM generate_series(1, 50) AS k))
    AND n.recipient <> ''
  FOR SHARE)`

	sqlEvents = `-- purge_events
WITH purged AS (
  UPDATE parked_events SET body = '', reason = '` + PurgeReason + `', content = 'deleted' WHERE id = ANY(ARRAY(
    SELECT id FROM parked_events WHERE content = 'expires' AND decided_at` + isDue + ` ORDER BY decided_at LIMIT $2 FOR UPDATE SKIP LOCKED))
  RETURNING concat_ws('/', topic, partition, "offset") AS subject, body_digest
), alerted AS (
  UPDATE alerts a SET details = '` + PurgeReason + `'
  FROM purged p WHERE a.kind = $3 AND a.dedupe_key = p.subject AND a.incident = p.body_digest
)
SELECT count(*) FROM purged`

	// SQLAddressReports is exported for the test of its plan, which is with the other statements of that table.
	SQLAddressReports = `-- purge_address_reports
DELETE FROM address_reports WHERE ctid = ANY(ARRAY(
  SELECT ctid FROM address_reports WHERE reported_at` + isDue + ` ORDER BY reported_at LIMIT $2 FOR UPDATE SKIP LOCKED))`

	// SQLRejectionRuns is exported for the same reason.
	SQLRejectionRuns = `-- purge_rejection_runs
DELETE FROM rejection_runs WHERE id = ANY(ARRAY(
  SELECT id FROM rejection_runs WHERE last_at` + isDue + ` ORDER BY last_at LIMIT $2 FOR UPDATE SKIP LOCKED))`

	countKept = `
SELECT count(*) FILTER (WHERE at` + isDue + `), count(*) FILTER (WHERE NOT at` + isDue + `) FROM kept`

	// $2 is true in a dry run.
	sqlAdoptMails = `-- purge_adopt_mails
WITH kept AS (
  SELECT n.id, n.version, a.at FROM dlq_audit a JOIN notifications n
    ON n.id = a.notification_id AND (n.version = a.row_version OR a.at >= n.discarded_at)
  WHERE a.action = 'discard' AND n.last_error IS DISTINCT FROM '` + PurgeReason + `'
), scheduled AS (
  INSERT INTO discarded_mails (notification_id, row_version, discarded_at) SELECT * FROM kept WHERE NOT $2 ON CONFLICT DO NOTHING
)` + countKept

	sqlAdoptEvents = `-- purge_adopt_events
WITH kept AS (
  SELECT decided_at AS at FROM parked_events WHERE decided_at IS NOT NULL AND content IS DISTINCT FROM 'deleted'
), scheduled AS (
  UPDATE parked_events SET content = 'expires' WHERE decided_at IS NOT NULL AND content IS NULL AND NOT $2
)` + countKept
)
