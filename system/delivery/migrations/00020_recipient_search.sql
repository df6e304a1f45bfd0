-- Finds a person's messages for the support page: see system/internal/support/sql.go.
--
-- No transition is heap-only, so each one writes to every index of its row. This one is kept small:
-- it has a hash, which also fits a recipient of any length, and it leaves out the emails of
-- campaigns, whose keys name their recipients. An SMS is found by the end of its number, because
-- people leave out the country code.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_recipient;
CREATE INDEX CONCURRENTLY notifications_recipient ON notifications
    (hashtextextended(CASE WHEN channel = 'SMS' THEN right(recipient, 7) ELSE lower(btrim(recipient)) END, 0), created_at)
    WHERE campaign_id IS NULL OR event_id LIKE 'resend:%';

-- +goose Down
DROP INDEX CONCURRENTLY notifications_recipient;
