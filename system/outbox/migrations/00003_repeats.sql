-- +goose Up
-- How often the event was marked as unpublished again, because its consumer reported no outcome.
ALTER TABLE outbox ADD COLUMN repeats smallint NOT NULL DEFAULT 0;

-- +goose Down
ALTER TABLE outbox DROP COLUMN repeats;
