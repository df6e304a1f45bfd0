-- For the repeats while no outcome arrives: see Repeater of package booking.

-- +goose NO TRANSACTION
-- +goose Up
-- The outbox id of the event that the last turn has repeated as a probe.
ALTER TABLE booking_repeat_turn ADD COLUMN IF NOT EXISTS probe bigint;

-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS booking_mails_heard;
CREATE INDEX CONCURRENTLY booking_mails_heard ON booking_mails (heard_at);

-- +goose Down
DROP INDEX CONCURRENTLY booking_mails_heard;
ALTER TABLE booking_repeat_turn DROP COLUMN probe;
