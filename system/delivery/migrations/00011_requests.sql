-- Notifications that any service asks for, and the lanes for urgent ones and for SMS.

-- +goose Up
-- NOT VALID: the rows that exist passed a narrower check, and writes need not wait for a scan.
ALTER TABLE notifications DROP CONSTRAINT notifications_type_check,
    ADD CONSTRAINT notifications_type_check CHECK (type IN
      ('TICKET_CONFIRMATION', 'MARKETING', 'TRANSACTIONAL', 'URGENT', 'SMS', 'URGENT_SMS')) NOT VALID;

-- Twilio knows an SMS by its recipient, not by a key.
CREATE INDEX notifications_sms_to ON notifications (recipient, changed_at) WHERE channel = 'SMS';

-- Each key that a caller has used. It outlives its row in notifications, and holds no address and no text.
CREATE TABLE notification_requests (
    dedupe_key text        PRIMARY KEY,
    digest     bytea,      -- of the request; NULL while only its cancellation has come
    created_at timestamptz NOT NULL DEFAULT statement_timestamp(),
    -- How the row ended. Both are set when it is deleted.
    status     text,
    ended_at   timestamptz
);

-- Not in the row, because REPLICA IDENTITY FULL would write them to the WAL with each transition.
CREATE TABLE notification_attachments (
    dedupe_key   text    NOT NULL,  -- of the request: a second sending has the same files
    position     integer NOT NULL,
    filename     text    NOT NULL,
    content_type text    NOT NULL,
    content      bytea   NOT NULL,
    PRIMARY KEY (dedupe_key, position)
);

-- A trigger, because the sweeper of an earlier release deletes rows too.
-- +goose StatementBegin
CREATE FUNCTION request_row_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    asked text := split_part(OLD.dedupe_key, ':resend:', 1);
BEGIN
    UPDATE notification_requests SET status = OLD.status, ended_at = OLD.changed_at WHERE dedupe_key = OLD.dedupe_key;
    DELETE FROM notification_attachments WHERE dedupe_key = asked AND NOT EXISTS (
        SELECT FROM notifications n
        WHERE n.dedupe_key = ANY(asked || ARRAY(SELECT asked || ':resend:' || k FROM generate_series(1, 50) AS k)));
    RETURN NULL;
END $$;
-- +goose StatementEnd

CREATE TRIGGER request_row_deleted AFTER DELETE ON notifications
    FOR EACH ROW WHEN (OLD.dedupe_key LIKE 'request:%') EXECUTE FUNCTION request_row_deleted();

-- +goose Down
DROP TRIGGER request_row_deleted ON notifications;
DROP FUNCTION request_row_deleted();
DROP TABLE notification_attachments;
DROP TABLE notification_requests;
DROP INDEX notifications_sms_to;
ALTER TABLE notifications DROP CONSTRAINT notifications_type_check,
    ADD CONSTRAINT notifications_type_check CHECK (type IN ('TICKET_CONFIRMATION', 'MARKETING')) NOT VALID;
