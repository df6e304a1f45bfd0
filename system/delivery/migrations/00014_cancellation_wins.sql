-- The one place that decides whether a cancellation forbids an attempt.

-- +goose Up
-- As cancelled_bookings for a booking: a SENT or EXPIRED row does not change, and can be sent again.
ALTER TABLE notification_requests ADD COLUMN cancelled_at timestamptz;

-- Cancellations that were received and are not stored yet: in progress, failing, or parked.
CREATE TABLE cancellation_holds (
    subject    text        NOT NULL,  -- 'booking:' and its id, or the dedupe key of a request
    source     text        NOT NULL,  -- the Kafka record; '' for a call over HTTP
    generation integer     NOT NULL,  -- the newest one that it names
    parked     boolean     NOT NULL,
    created_at timestamptz NOT NULL DEFAULT statement_timestamp(),
    PRIMARY KEY (subject, source)
);

-- Returns 'stored', 'held' or 'none'. A plan that is made while a table is empty must use its index too.
-- +goose StatementBegin
CREATE FUNCTION cancellation_of(booking text, of_generation integer, row_key text) RETURNS text
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    request text := split_part(row_key, ':resend:', 1);
BEGIN
    RETURN CASE
        WHEN EXISTS (SELECT FROM cancelled_bookings c WHERE c.booking_id = booking AND c.generation >= of_generation) THEN 'stored'
        WHEN EXISTS (SELECT FROM notification_requests r WHERE r.dedupe_key = request AND r.cancelled_at IS NOT NULL) THEN 'stored'
        WHEN EXISTS (SELECT FROM cancellation_holds h WHERE h.subject IN ('booking:' || booking, request) AND h.generation >= of_generation) THEN 'held'
        ELSE 'none' END;
END $$;
-- +goose StatementEnd

-- A trigger, because the workers of an earlier release claim rows too, and because it reads the
-- cancellations after the claim has waited for the row's lock.
-- +goose StatementBegin
CREATE FUNCTION claim_unless_cancelled() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF cancellation_of(NEW.booking_id, NEW.generation, NEW.dedupe_key) <> 'none' THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;
-- +goose StatementEnd

-- Only a claim raises the token.
CREATE TRIGGER claim_unless_cancelled BEFORE UPDATE OF token ON notifications
    FOR EACH ROW WHEN (NEW.token > OLD.token AND NEW.campaign_id IS NULL) EXECUTE FUNCTION claim_unless_cancelled();

-- +goose Down
DROP TRIGGER claim_unless_cancelled ON notifications;
DROP FUNCTION claim_unless_cancelled();
DROP FUNCTION cancellation_of(text, integer, text);
DROP TABLE cancellation_holds;
ALTER TABLE notification_requests DROP COLUMN cancelled_at;
