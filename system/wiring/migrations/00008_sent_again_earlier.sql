-- Marks the UNKNOWN emails that were sent again before 00007. They keep their content. The audit decides, because
-- retention may have deleted the copy. A row that is younger than the entry has only reused the key.
-- This is no part of 00007, because a running send-again locks the row before the audit, and could deadlock with it.

-- +goose Up
WITH replaced AS (
    UPDATE notifications n SET discarded_at = a.at
    FROM dlq_audit a
    WHERE n.status = 'UNKNOWN' AND n.discarded_at IS NULL
      AND a.action = 'send-again' AND split_part(a.dedupe_key, ':resend:', 1) = split_part(n.dedupe_key, ':resend:', 1)
      AND a.notification_id <> n.id AND a.at > n.created_at
    RETURNING n.dedupe_key
)
UPDATE alerts a SET resolved_at = statement_timestamp()
WHERE a.kind = 'mail-unknown' AND a.dedupe_key IN (TABLE replaced) AND a.resolved_at IS NULL;

-- +goose Down
-- The marks stay: without them, the emails could be sent twice.
