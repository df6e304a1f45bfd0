-- Postgres parses each CHECK constraint again for every statement that writes a row. It parses a PL/pgSQL function
-- once in a session.

-- +goose Up
-- It returns false and does not raise, so that the SQLSTATE is check_violation. It takes scalars and calls only built-ins,
-- because pg_restore has no search path. As in a constraint, NULL passes.
-- +goose StatementBegin
CREATE FUNCTION is_valid_notification(
    dedupe_key text, event_id text, type text, channel text, status text, generation integer, attempts integer, attempt_limit integer,
    token bigint, unsettled integer, rescues integer, version bigint, locked_until timestamptz, sent_at timestamptz
) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN dedupe_key <> ''
        AND event_id <> ''
        AND type IN ('TICKET_CONFIRMATION', 'MARKETING', 'TRANSACTIONAL', 'URGENT', 'SMS', 'URGENT_SMS')
        AND channel IN ('EMAIL', 'SMS')
        AND status IN ('PENDING', 'SENDING', 'SENT', 'FAILED', 'UNKNOWN', 'DEAD', 'CANCELLED', 'EXPIRED')
        AND generation >= 1
        AND attempts >= 0
        AND attempt_limit >= 0
        AND token >= 0
        AND unsettled >= 0
        AND rescues >= 0
        AND version >= 1
        AND (status = 'SENDING') = (locked_until IS NOT NULL)
        AND (status = 'SENT') = (sent_at IS NOT NULL)
        AND (event_id IS NOT NULL OR status = 'CANCELLED');
END $$;
-- +goose StatementEnd

-- NOT VALID: the rows that exist have passed the same rules, and writes need not wait for a scan.
ALTER TABLE notifications
    DROP CONSTRAINT notifications_dedupe_key_check,
    DROP CONSTRAINT notifications_event_id_check,
    DROP CONSTRAINT notifications_type_check,
    DROP CONSTRAINT notifications_channel_check,
    DROP CONSTRAINT notifications_status_check,
    DROP CONSTRAINT notifications_generation_check,
    DROP CONSTRAINT notifications_attempts_check,
    DROP CONSTRAINT notifications_attempt_limit_check,
    DROP CONSTRAINT notifications_token_check,
    DROP CONSTRAINT notifications_unsettled_check,
    DROP CONSTRAINT notifications_rescues_check,
    DROP CONSTRAINT notifications_version_check,
    DROP CONSTRAINT sending_has_a_lease,
    DROP CONSTRAINT sent_has_a_time,
    DROP CONSTRAINT no_event_is_a_tombstone,
    ADD CONSTRAINT notifications_valid CHECK (is_valid_notification(
        dedupe_key, event_id, type, channel, status, generation, attempts, attempt_limit,
        token, unsettled, rescues, version, locked_until, sent_at)) NOT VALID;

-- +goose Down
ALTER TABLE notifications
    DROP CONSTRAINT notifications_valid,
    ADD CONSTRAINT notifications_dedupe_key_check CHECK (dedupe_key <> '') NOT VALID,
    ADD CONSTRAINT notifications_event_id_check CHECK (event_id <> '') NOT VALID,
    ADD CONSTRAINT notifications_type_check
        CHECK (type IN ('TICKET_CONFIRMATION', 'MARKETING', 'TRANSACTIONAL', 'URGENT', 'SMS', 'URGENT_SMS')) NOT VALID,
    ADD CONSTRAINT notifications_channel_check CHECK (channel IN ('EMAIL', 'SMS')) NOT VALID,
    ADD CONSTRAINT notifications_status_check
        CHECK (status IN ('PENDING', 'SENDING', 'SENT', 'FAILED', 'UNKNOWN', 'DEAD', 'CANCELLED', 'EXPIRED')) NOT VALID,
    ADD CONSTRAINT notifications_generation_check CHECK (generation >= 1) NOT VALID,
    ADD CONSTRAINT notifications_attempts_check CHECK (attempts >= 0) NOT VALID,
    ADD CONSTRAINT notifications_attempt_limit_check CHECK (attempt_limit >= 0) NOT VALID,
    ADD CONSTRAINT notifications_token_check CHECK (token >= 0) NOT VALID,
    ADD CONSTRAINT notifications_unsettled_check CHECK (unsettled >= 0) NOT VALID,
    ADD CONSTRAINT notifications_rescues_check CHECK (rescues >= 0) NOT VALID,
    ADD CONSTRAINT notifications_version_check CHECK (version >= 1) NOT VALID,
    ADD CONSTRAINT sending_has_a_lease CHECK ((status = 'SENDING') = (locked_until IS NOT NULL)) NOT VALID,
    ADD CONSTRAINT sent_has_a_time CHECK ((status = 'SENT') = (sent_at IS NOT NULL)) NOT VALID,
    ADD CONSTRAINT no_event_is_a_tombstone CHECK (event_id IS NOT NULL OR status = 'CANCELLED') NOT VALID;
DROP FUNCTION is_valid_notification;
