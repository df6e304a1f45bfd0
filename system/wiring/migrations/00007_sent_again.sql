-- A copy from send-again replaces the UNKNOWN sendings before it: they get no further attempt, and their alerts end.
-- They are marked like discarded ones, which every release leaves alone, and which a late report still makes SENT.

-- +goose Up
-- not-sent: an operator found out that an UNKNOWN email did not arrive.
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again', 'found', 'handled', 'not-sent')) NOT VALID;

-- A trigger, so that it also holds for the send-again of an earlier release, which writes its audit in the same
-- transaction. Retention deletes no UNKNOWN row, so package purge deletes the content.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION end_replaced_sendings() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    first_key text := split_part(NEW.dedupe_key, ':resend:', 1);
BEGIN
    WITH replaced AS (
        UPDATE notifications n SET discarded_at = NEW.at
        WHERE n.dedupe_key = ANY(first_key || ARRAY(SELECT first_key || ':resend:' || k FROM generate_series(1, 50) AS k))
          AND coalesce(n.status = 'UNKNOWN' AND n.discarded_at IS NULL, false) -- coalesce: use the index of the keys
        RETURNING n.id, n.version, n.dedupe_key
    ), to_purge AS (
        INSERT INTO discarded_mails (notification_id, row_version) SELECT id, version FROM replaced ON CONFLICT DO NOTHING
    )
    UPDATE alerts a SET resolved_at = NEW.at
    WHERE a.kind = 'mail-unknown' AND a.dedupe_key = ANY(ARRAY(SELECT dedupe_key FROM replaced)) AND a.resolved_at IS NULL;
    RETURN NULL;
END $$
SET enable_seqscan = off;
-- +goose StatementEnd

CREATE TRIGGER end_replaced_sendings AFTER INSERT ON dlq_audit
    FOR EACH ROW WHEN (NEW.action = 'send-again') EXECUTE FUNCTION end_replaced_sendings();

-- +goose Down
DROP TRIGGER end_replaced_sendings ON dlq_audit;
DROP FUNCTION end_replaced_sendings();
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again', 'found', 'handled')) NOT VALID;
