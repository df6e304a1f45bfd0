-- +goose Up
-- Events that a consumer put aside. The body is part of the identity, since offsets start
-- again when a topic is made anew. notifyd had this table before, without the columns that
-- are added below.
CREATE TABLE IF NOT EXISTS parked_events (
    id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    topic       text        NOT NULL,
    partition   integer     NOT NULL,
    "offset"    bigint      NOT NULL,
    record_key  bytea,
    body        bytea,
    body_digest text        NOT NULL,
    reason      text        NOT NULL,
    parked_at   timestamptz NOT NULL DEFAULT clock_timestamp(),
    UNIQUE (topic, partition, "offset", body_digest)
);
ALTER TABLE parked_events
    ADD COLUMN booking_id text,     -- of a cancellation: the emails of this booking wait,
    ADD COLUMN generation integer,  -- up to this generation
    ADD COLUMN decision   text CHECK (decision IN ('replayed', 'discarded')),
    ADD COLUMN decided_at timestamptz,
    ADD COLUMN actor      text,
    ADD COLUMN why        text,
    ADD CONSTRAINT decided_once CHECK ((decision IS NULL) = (decided_at IS NULL));
CREATE INDEX parked_events_open ON parked_events (id) WHERE decided_at IS NULL;
CREATE INDEX parked_events_holds ON parked_events (booking_id) WHERE booking_id IS NOT NULL AND decided_at IS NULL;

-- +goose Down
DROP TABLE parked_events;
