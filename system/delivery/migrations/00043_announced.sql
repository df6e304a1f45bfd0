-- The waiting rows that should have a message, of the types that may have reminders. The sweeper reads them every second.
-- notifications_waiting has them too, but among all due reminders that are not released yet.
-- coalesce keeps the planner from taking that index instead.

-- +goose NO TRANSACTION
-- +goose Up
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_announced;
CREATE INDEX CONCURRENTLY notifications_announced ON notifications (type, (coalesce(greatest(next_attempt_at, send_after), created_at)))
    WHERE coalesce(status IN ('PENDING', 'FAILED'), false) AND type NOT IN ('TICKET_CONFIRMATION', 'MARKETING')
      AND (send_after IS NULL OR published_at >= send_after);

-- +goose Down
DROP INDEX CONCURRENTLY notifications_announced;
