-- Lists the bounced messages for the support page, where an operator can mark one as handled.

-- +goose NO TRANSACTION
-- +goose Up
-- NOT VALID: the rows that exist passed a narrower check, and writes need not wait for a scan.
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again', 'found', 'handled')) NOT VALID;

-- It only keeps the many bounces of a campaign out of the index. An earlier release leaves it false.
ALTER TABLE provider_reports ADD COLUMN IF NOT EXISTS marketing boolean NOT NULL DEFAULT false;

-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS provider_reports_bounced;
CREATE INDEX CONCURRENTLY provider_reports_bounced ON provider_reports (told_at, notification_id)
    WHERE event IN ('bounced', 'suppressed', 'failed') AND NOT marketing;

-- +goose Down
ALTER TABLE provider_reports DROP COLUMN marketing;
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again', 'found')) NOT VALID;
