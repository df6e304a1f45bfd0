-- For scheduled emails that wait for Kafka.

-- +goose NO TRANSACTION
-- +goose Up
-- The requests without a later send_after that need their first message. notifications_scheduled has them too, but behind
-- all reminders that are held. coalesce keeps the planner from taking that index instead.
-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS notifications_unscheduled;
CREATE INDEX CONCURRENTLY notifications_unscheduled ON notifications (type, send_after)
    WHERE coalesce(status IN ('PENDING', 'FAILED'), false) AND (published_at IS NULL OR published_at < send_after)
      AND NOT (scheduled OR send_after > created_at);

-- It has its one row from when a process notices an outage of Kafka until one has waited for the relays afterwards.
CREATE TABLE IF NOT EXISTS kafka_outage (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton)
);

-- +goose Down
DROP TABLE kafka_outage;
DROP INDEX CONCURRENTLY notifications_unscheduled;
