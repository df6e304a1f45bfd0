-- Emails that the provider reported as delivered to the recipient's mail server. They are not in
-- provider_reports, because earlier releases and API clients take each entry there for a bounce or a complaint.

-- +goose Up
CREATE TABLE provider_deliveries (
    notification_id uuid        PRIMARY KEY REFERENCES notifications (id) ON DELETE CASCADE,
    reported_at     timestamptz NOT NULL DEFAULT statement_timestamp()
);

-- +goose Down
DROP TABLE provider_deliveries;
