-- Bounces and complaints that named only an address, each as a keyed hash, so that a repeat
-- does not bring back a suppression that was lifted.

-- +goose Up
CREATE TABLE address_reports (
    digest bytea PRIMARY KEY
);

-- +goose Down
DROP TABLE address_reports;
