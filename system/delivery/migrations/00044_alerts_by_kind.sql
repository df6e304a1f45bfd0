-- The kinds of alerts take turns at the webhook. Processes of the last release still use alerts_unposted.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS alerts_unposted_by_kind;
CREATE INDEX CONCURRENTLY alerts_unposted_by_kind ON alerts (kind, post_after, id)
    WHERE post_after IS NOT NULL AND posted_at IS NULL;

-- +goose Down
DROP INDEX CONCURRENTLY alerts_unposted_by_kind;
