-- Discarded emails whose content is still to be deleted: see package purge. What an earlier release
-- discarded is not listed, because its operator was told that a replay undoes a discard.

-- +goose Up
CREATE TABLE discarded_mails (
    notification_id uuid        NOT NULL,
    row_version     bigint      NOT NULL,
    discarded_at    timestamptz NOT NULL DEFAULT statement_timestamp(),
    PRIMARY KEY (notification_id, row_version)
);
CREATE INDEX discarded_mails_age ON discarded_mails (discarded_at);

-- The sendings of a request share its files. A purged one has no recipient and stays for ever, so it must not keep them.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION request_row_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    asked text := split_part(OLD.dedupe_key, ':resend:', 1);
BEGIN
    UPDATE notification_requests SET status = OLD.status, ended_at = OLD.changed_at WHERE dedupe_key = OLD.dedupe_key;
    DELETE FROM notification_attachments WHERE dedupe_key = asked AND NOT EXISTS (
        SELECT FROM notifications n
        WHERE n.dedupe_key = ANY(asked || ARRAY(SELECT asked || ':resend:' || k FROM generate_series(1, 50) AS k))
          AND n.recipient <> '');
    RETURN NULL;
END $$;
-- +goose StatementEnd

-- +goose Down
DROP TABLE discarded_mails;
