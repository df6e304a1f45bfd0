-- The secret of the keyed hash by which a bounce finds its email. Rows that are older than it
-- render without one, as the release that stored them would render them.

-- +goose Up
CREATE TABLE bounce_key (
    one        boolean     PRIMARY KEY DEFAULT true CHECK (one),
    secret     text        NOT NULL CHECK (length(secret) >= 32),
    created_at timestamptz NOT NULL DEFAULT statement_timestamp()
);
-- gen_random_uuid uses the server's strong generator, and needs no extension.
INSERT INTO bounce_key (secret) VALUES (gen_random_uuid()::text || gen_random_uuid()::text);

-- +goose Down
DROP TABLE bounce_key;
