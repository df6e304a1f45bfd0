-- A request may carry a reference, such as the number of an order. It stays with the key beyond the retention.

-- +goose NO TRANSACTION
-- +goose Up
ALTER TABLE notification_requests ADD COLUMN IF NOT EXISTS reference text;

-- See delivery.Row.Unchecked. A constant default rewrites no row.
ALTER TABLE notifications ADD COLUMN IF NOT EXISTS unchecked boolean NOT NULL DEFAULT false;

-- Most attachments are compressed already. The files that are stored stay as they are.
ALTER TABLE notification_attachments ALTER COLUMN content SET STORAGE EXTERNAL;

-- A search reads the newest requests of a reference page by page. Those of one statement have the same time.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notification_requests_reference;
CREATE INDEX CONCURRENTLY notification_requests_reference ON notification_requests (reference, created_at, dedupe_key)
    WHERE reference IS NOT NULL;

-- +goose Down
ALTER TABLE notification_attachments ALTER COLUMN content SET STORAGE EXTENDED;
ALTER TABLE notifications DROP COLUMN unchecked;
ALTER TABLE notification_requests DROP COLUMN reference;
