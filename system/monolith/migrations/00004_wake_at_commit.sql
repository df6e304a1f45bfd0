-- What monolithd needs to find the unchecked rows: see delivery/unchecked.go.

-- +goose NO TRANSACTION
-- +goose Up
-- All commits that notify wait for one lock of the server. So a commit notifies only while a monolithd holds the advisory
-- lock "wake", which says that it waits for a notification. Otherwise the commit shares that lock, and monolithd polls
-- until it gets it: see listen.go. An old row lies behind each process's cursor, and the empty payload rewinds them.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION wake_monolithd() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.send_after > clock_timestamp() THEN
        RETURN NULL;
    ELSIF NEW.send_after < clock_timestamp() - interval '1 second' THEN
        PERFORM pg_notify('order_emails', '');
    ELSIF NOT pg_try_advisory_xact_lock_shared(2002873189, 0) THEN
        PERFORM pg_notify('order_emails', 'request');
    END IF;
    RETURN NULL;
END $$;
-- +goose StatementEnd

-- Deferred, so that the lock is shared only during the commit.
DROP TRIGGER IF EXISTS wake_monolithd ON notifications;
CREATE CONSTRAINT TRIGGER wake_monolithd AFTER INSERT OR UPDATE OF send_after ON notifications DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.attempt_limit = 0 AND NEW.status = 'PENDING') EXECUTE FUNCTION wake_monolithd();

-- The rows that are checked before their next attempt: first those that a process has refused, then the scheduled ones.
-- coalesce keeps the planner from taking notifications_unchecked, which 7a906158 needs.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_checked_ahead;
CREATE INDEX CONCURRENTLY notifications_checked_ahead ON notifications ((unrenderable_since IS NULL), id)
    WHERE coalesce(attempt_limit = 0 AND status = 'PENDING' AND (scheduled OR unrenderable_since IS NOT NULL), false);

-- +goose Down
DROP INDEX CONCURRENTLY notifications_checked_ahead;
DROP FUNCTION wake_monolithd() CASCADE;
