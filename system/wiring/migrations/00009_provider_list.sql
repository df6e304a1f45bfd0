-- What the processes share about the provider's list of emails: see package providerlist.

-- +goose Up
CREATE TABLE IF NOT EXISTS provider_list_turn (
    one         boolean     PRIMARY KEY DEFAULT true CHECK (one),
    taken_until timestamptz NOT NULL
);

-- Without a foreign key, which retention would have to check for each row that it deletes.
CREATE TABLE IF NOT EXISTS provider_list_unreachable (
    notification_id uuid   PRIMARY KEY,
    token           bigint NOT NULL  -- a later attempt may be within reach
);

-- +goose Down
DROP TABLE provider_list_turn, provider_list_unreachable;
