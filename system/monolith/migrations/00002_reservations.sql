-- The emails that each process expects to send next: see package polling. They are only a hint, and last
-- for seconds, so the table need not survive a crash or reach a standby.

-- +goose Up
CREATE UNLOGGED TABLE email_reservations (
    process     uuid        PRIMARY KEY, -- new at each start
    backend_pid integer     NOT NULL,    -- the reservation ends with the session that wrote it
    expires_at  timestamptz NOT NULL,
    ids         uuid[]      NOT NULL
);

-- +goose Down
DROP TABLE email_reservations;
