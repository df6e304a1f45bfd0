-- The emails whose recipient is not a plain ASCII address. The support page reads them to find an address that was
-- stored with a name or with stray punctuation: see system/ops/trace/search_spellings.go.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_odd_recipient;
CREATE INDEX CONCURRENTLY notifications_odd_recipient ON notifications (created_at)
    WHERE campaign_id IS NULL AND channel = 'EMAIL' AND recipient !~ '^([A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]*[A-Za-z0-9])?$';

-- +goose Down
DROP INDEX CONCURRENTLY notifications_odd_recipient;
