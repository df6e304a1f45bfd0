-- A campaign starts an ANALYZE each minute, and tickets share the cores with it. It need not sort
-- these long columns: two have a unique index, and no statement searches by the other two.

-- +goose Up
ALTER TABLE notifications
    ALTER COLUMN payload SET STATISTICS 0,
    ALTER COLUMN dedupe_key SET STATISTICS 0,
    ALTER COLUMN event_id SET STATISTICS 0,
    ALTER COLUMN provider_msg_id SET STATISTICS 0;

-- +goose Down
ALTER TABLE notifications
    ALTER COLUMN payload SET STATISTICS -1,
    ALTER COLUMN dedupe_key SET STATISTICS -1,
    ALTER COLUMN event_id SET STATISTICS -1,
    ALTER COLUMN provider_msg_id SET STATISTICS -1;
