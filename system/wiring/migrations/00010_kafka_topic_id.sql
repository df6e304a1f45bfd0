-- What package unread needs to notice a log that Kafka has lost or replaced. Neither column rewrites the table.

-- +goose Up
ALTER TABLE kafka_positions
    ADD COLUMN IF NOT EXISTS topic_id text        NOT NULL DEFAULT '',
    ADD COLUMN IF NOT EXISTS saved_at timestamptz NOT NULL DEFAULT now();

COMMENT ON COLUMN kafka_positions.topic_id IS 'empty: not known yet, or the brokers report none';
COMMENT ON COLUMN kafka_positions.saved_at IS 'tells two losses at the same offset apart';

-- +goose Down
ALTER TABLE kafka_positions DROP COLUMN topic_id, DROP COLUMN saved_at;
