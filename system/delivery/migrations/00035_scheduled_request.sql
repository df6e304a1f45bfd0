-- The request had a send_after that was ahead when it was made. The row cannot show that otherwise if the time has passed
-- before the request is stored. A constant default rewrites no row.

-- +goose Up
ALTER TABLE notifications ADD COLUMN scheduled boolean NOT NULL DEFAULT false;

-- +goose Down
ALTER TABLE notifications DROP COLUMN scheduled;
