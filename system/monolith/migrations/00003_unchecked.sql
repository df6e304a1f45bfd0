-- A row with an attempt limit of 0 is unchecked: a service has written it in its own transaction (package send).
-- No release claims it, until monolithd has checked it and has given it a limit.

-- +goose NO TRANSACTION
-- +goose Up
-- An unchecked request stays so when it is replayed, and so does the copy of one that expired before its check.
-- Triggers, because the commands of an earlier release replay and copy rows too.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION replay_stays_unchecked() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.attempt_limit := 0;
    RETURN NEW;
END $$;
-- +goose StatementEnd

CREATE OR REPLACE TRIGGER replay_stays_unchecked BEFORE UPDATE OF attempt_limit ON notifications
    FOR EACH ROW WHEN (OLD.attempt_limit = 0 AND OLD.status = 'DEAD' AND starts_with(OLD.dedupe_key, 'request:'))
    EXECUTE FUNCTION replay_stays_unchecked();

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION copy_stays_unchecked() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT o.attempt_limit = 0 FROM notifications o WHERE o.dedupe_key = split_part(NEW.dedupe_key, ':resend:', 1)) THEN
        NEW.attempt_limit := 0;
    END IF;
    RETURN NEW;
END $$;
-- +goose StatementEnd

CREATE OR REPLACE TRIGGER copy_stays_unchecked BEFORE INSERT ON notifications
    FOR EACH ROW WHEN (NEW.dedupe_key LIKE 'request:%:resend:%') EXECUTE FUNCTION copy_stays_unchecked();

-- Package send refuses a database without this index.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_unchecked;
CREATE INDEX CONCURRENTLY notifications_unchecked ON notifications (id) WHERE attempt_limit = 0 AND status = 'PENDING';

-- +goose Down
DROP INDEX CONCURRENTLY notifications_unchecked;
DROP FUNCTION copy_stays_unchecked() CASCADE;
DROP FUNCTION replay_stays_unchecked() CASCADE;
