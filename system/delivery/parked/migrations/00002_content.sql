-- +goose Up
-- Of a decided event: whether its body is deleted after the retention, or has been. NULL: an earlier
-- release decided, and the body stays until an operator purges it.
ALTER TABLE parked_events ADD COLUMN content text CHECK (content IN ('expires', 'deleted'));
CREATE INDEX parked_events_expiring ON parked_events (decided_at) WHERE content = 'expires';

-- +goose Down
ALTER TABLE parked_events DROP COLUMN content;
