-- Which claim was made by a worker that keeps to the dot window: see delivery.DotWindow.

-- +goose Up
-- The claim of an earlier release raises token and leaves dot_token behind, so the two are equal only for such a claim.
ALTER TABLE notifications ADD COLUMN dot_token bigint;

-- +goose Down
ALTER TABLE notifications DROP COLUMN dot_token;
