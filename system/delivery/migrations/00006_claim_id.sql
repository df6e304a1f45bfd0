-- Which claim a row was last won by. A worker that lost the reply to its
-- claim asks again with the same id, and so finds out that the row is its own.

-- +goose Up
ALTER TABLE notifications ADD COLUMN claim_id uuid;

-- +goose Down
ALTER TABLE notifications DROP COLUMN claim_id;
