-- Of a tombstone: whether the request that it stops has arrived. See delivery.Row.LateRequest.

-- +goose Up
ALTER TABLE notifications ADD COLUMN late_request text;

-- +goose Down
ALTER TABLE notifications DROP COLUMN late_request;
