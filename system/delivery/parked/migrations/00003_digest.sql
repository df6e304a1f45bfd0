-- +goose Up
-- A repeated event has the body of the first one, at another offset.
CREATE INDEX parked_events_digest ON parked_events (body_digest);

-- +goose Down
DROP INDEX parked_events_digest;
