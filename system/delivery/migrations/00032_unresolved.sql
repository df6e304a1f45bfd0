-- For package postfixlog: the emails that wait for a retry although an attempt may have delivered them.
-- notifications_waiting has them too, but among all emails of a campaign.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_unresolved;
CREATE INDEX CONCURRENTLY notifications_unresolved ON notifications (changed_at)
    WHERE status IN ('PENDING', 'FAILED') AND unsettled > 0;

-- +goose Down
DROP INDEX CONCURRENTLY notifications_unresolved;
