-- An alert's row says whether the webhook has got it.

-- +goose NO TRANSACTION
-- +goose Up
-- post_after is when the next post is due. It is NULL for an alert that is not for posting: a quiet one, one of a
-- process without a webhook, and one of an earlier release, which posts its alerts from memory.
ALTER TABLE alerts
    ADD COLUMN IF NOT EXISTS event_id text NOT NULL DEFAULT '',
    ADD COLUMN IF NOT EXISTS attempts integer NOT NULL DEFAULT 0,
    ADD COLUMN IF NOT EXISTS post_after timestamptz,
    ADD COLUMN IF NOT EXISTS failed_posts integer NOT NULL DEFAULT 0,
    ADD COLUMN IF NOT EXISTS posted_at timestamptz;

-- In the order of posting: the alerts that emails have stopped come first.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS alerts_unposted;
CREATE INDEX CONCURRENTLY alerts_unposted ON alerts ((kind NOT IN ('not-ready', 'lane-late', 'urgent-waiting')), post_after, id)
    WHERE post_after IS NOT NULL AND posted_at IS NULL;

-- +goose Down
DROP INDEX CONCURRENTLY alerts_unposted;
ALTER TABLE alerts DROP COLUMN event_id, DROP COLUMN attempts, DROP COLUMN post_after, DROP COLUMN failed_posts, DROP COLUMN posted_at;
