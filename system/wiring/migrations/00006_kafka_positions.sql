-- A copy of the bridge's offsets, only to notice events that Kafka has deleted unread: see package unread.

-- +goose Up
CREATE TABLE IF NOT EXISTS kafka_positions (
    consumer_group text    NOT NULL,
    topic          text    NOT NULL,
    partition      integer NOT NULL,
    next_offset    bigint  NOT NULL,
    PRIMARY KEY (consumer_group, topic, partition)
);

-- +goose Down
DROP TABLE kafka_positions;
