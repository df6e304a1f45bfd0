-- For packages overdue and readiness: how long a message has waited, and which process cannot work.

-- +goose NO TRANSACTION
-- +goose Up
-- uncounted_wait is the part of a row's age that is no wait: its retry delays after clear failures, and its life
-- before a replay. delay_counts says whether the time until the next attempt of a FAILED row is a wait; it is NULL
-- for a failure from before this migration. A constant default rewrites no row.
ALTER TABLE notifications
    ADD COLUMN IF NOT EXISTS uncounted_wait interval NOT NULL DEFAULT '0',
    ADD COLUMN IF NOT EXISTS delay_counts boolean;

-- A trigger, because the processes of an earlier release fail and replay rows too.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION account_for_wait() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    uncounted interval;
BEGIN
    IF OLD.status IN ('DEAD', 'UNKNOWN') THEN
        uncounted := statement_timestamp() - greatest(NEW.created_at, NEW.send_after);
        NEW.delay_counts := true;
    ELSIF OLD.status = 'SENDING' AND NEW.attempts = OLD.attempts AND NEW.unsettled < OLD.unsettled THEN
        -- A clear failure: it has used up its attempt, and has left no doubt.
        uncounted := OLD.uncounted_wait + (NEW.next_attempt_at - statement_timestamp());
        NEW.delay_counts := false;
    ELSE
        NEW.delay_counts := true;
    END IF;
    -- In seconds, because a day of an interval does not always have 24 hours.
    NEW.uncounted_wait := coalesce(make_interval(secs => extract(epoch FROM uncounted)), OLD.uncounted_wait);
    RETURN NEW;
END $$;
-- +goose StatementEnd

CREATE OR REPLACE TRIGGER account_for_wait BEFORE UPDATE OF status ON notifications
    FOR EACH ROW WHEN (NEW.status IN ('PENDING', 'FAILED') AND NEW.status <> OLD.status AND NEW.type <> 'MARKETING')
    EXECUTE FUNCTION account_for_wait();

-- The last report of each problem that keeps a process from working.
CREATE TABLE IF NOT EXISTS readiness_failures (
    subject  text        PRIMARY KEY,
    began_at timestamptz NOT NULL,  -- names the alert
    seen_at  timestamptz NOT NULL,
    instance text        NOT NULL,  -- empty if the problem was over before it could be stored
    checks   text[]      NOT NULL,
    reason   text        NOT NULL
);

-- notifications_waiting has the postponed rows too, but among the reminders that are not due. An email that is
-- accepted at once never enters this index. The CASE keeps the planner from taking the other index instead.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_tried;
CREATE INDEX CONCURRENTLY notifications_tried ON notifications (type)
    WHERE CASE WHEN status = 'PENDING' AND token > 0 THEN 'FAILED' ELSE status END = 'FAILED' AND type <> 'MARKETING';

-- +goose Down
DROP INDEX CONCURRENTLY notifications_tried;
DROP TABLE readiness_failures;
DROP TRIGGER account_for_wait ON notifications;
DROP FUNCTION account_for_wait();
ALTER TABLE notifications DROP COLUMN uncounted_wait, DROP COLUMN delay_counts;
