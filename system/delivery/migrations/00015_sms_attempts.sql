-- The attempts to send an SMS that the provider may bill. They are recorded only while a daily cap is set.

-- +goose Up
-- No foreign key: an attempt still counts when retention has deleted its row.
CREATE TABLE sms_attempts (
    notification_id uuid        NOT NULL,
    token           bigint      NOT NULL,
    made_at         timestamptz NOT NULL DEFAULT statement_timestamp(),
    PRIMARY KEY (notification_id, token)
);
CREATE INDEX sms_attempts_made ON sms_attempts (made_at);

-- +goose Down
DROP TABLE sms_attempts;
