-- Two facts that must outlive the content of a message: a request's second sending arrived, and an
-- operator gave an UNKNOWN email up.

-- +goose Up
-- First, in the order in which retention locks the two tables.
ALTER TABLE notifications ADD COLUMN discarded_at timestamptz;

-- A trigger, because the reconciler of an earlier release would send a discarded email again, perhaps without its content.
CREATE FUNCTION skip_update() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER discarded_stays_unsent BEFORE UPDATE OF status ON notifications
    FOR EACH ROW WHEN (OLD.discarded_at IS NOT NULL AND NEW.status = 'PENDING') EXECUTE FUNCTION skip_update();

-- The last SENT second sending that retention has deleted.
ALTER TABLE notification_requests ADD COLUMN resent_key text, ADD COLUMN resent_at timestamptz;

-- +goose StatementBegin
CREATE FUNCTION resent_row_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE notification_requests SET resent_key = OLD.dedupe_key, resent_at = OLD.sent_at
    WHERE dedupe_key = split_part(OLD.dedupe_key, ':resend:', 1);
    RETURN NULL;
END $$;
-- +goose StatementEnd

CREATE TRIGGER resent_row_deleted AFTER DELETE ON notifications
    FOR EACH ROW WHEN (OLD.status = 'SENT' AND OLD.dedupe_key LIKE 'request:%:resend:%') EXECUTE FUNCTION resent_row_deleted();

-- +goose Down
DROP TRIGGER resent_row_deleted ON notifications;
DROP FUNCTION resent_row_deleted();
ALTER TABLE notification_requests DROP COLUMN resent_key, DROP COLUMN resent_at;
DROP TRIGGER discarded_stays_unsent ON notifications;
DROP FUNCTION skip_update();
ALTER TABLE notifications DROP COLUMN discarded_at;
