-- +goose Up
-- The ticket may go by SMS. No channels means email.
-- NOT VALID: the rows that exist passed a narrower check, and writes need not wait for a scan.
ALTER TABLE bookings
    ADD COLUMN channels text[] NOT NULL DEFAULT '{}',
    ADD COLUMN phone    text   NOT NULL DEFAULT '',
    DROP CONSTRAINT bookings_recipient_check,
    ADD CONSTRAINT bookings_recipient_check CHECK (recipient <> '' OR channels = '{SMS}') NOT VALID;

-- +goose Down
ALTER TABLE bookings DROP CONSTRAINT bookings_recipient_check, DROP COLUMN channels, DROP COLUMN phone,
    ADD CONSTRAINT bookings_recipient_check CHECK (recipient <> '') NOT VALID;
