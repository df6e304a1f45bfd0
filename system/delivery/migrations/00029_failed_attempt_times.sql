-- For package outage, which reads the latest failures. An email that is accepted at once has no row here.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS failed_attempts_ended;
CREATE INDEX CONCURRENTLY failed_attempts_ended ON failed_attempts (ended_at);

-- +goose Down
DROP INDEX CONCURRENTLY failed_attempts_ended;
