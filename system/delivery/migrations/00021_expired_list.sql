-- Lists the expired messages for the support page. A campaign can expire as a whole, and is left out.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_expired;
CREATE INDEX CONCURRENTLY notifications_expired ON notifications (changed_at, id)
    WHERE status = 'EXPIRED' AND type <> 'MARKETING';

-- +goose Down
DROP INDEX CONCURRENTLY notifications_expired;
