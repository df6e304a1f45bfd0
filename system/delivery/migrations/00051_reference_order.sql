-- A search reads the newest requests of a reference page by page, however many it has. Those of one statement
-- have the same time, so the key orders them.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notification_requests_by_reference;
CREATE INDEX CONCURRENTLY notification_requests_by_reference ON notification_requests (reference, created_at, dedupe_key) WHERE reference IS NOT NULL;
DROP INDEX CONCURRENTLY IF EXISTS notification_requests_reference;

-- +goose Down
CREATE INDEX CONCURRENTLY IF NOT EXISTS notification_requests_reference ON notification_requests (reference) WHERE reference IS NOT NULL;
DROP INDEX CONCURRENTLY notification_requests_by_reference;
