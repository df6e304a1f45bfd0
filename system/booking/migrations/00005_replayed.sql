-- +goose Up
-- An operator replayed the email. An earlier release reads this type as "pending" too.
-- NOT VALID: the rows that exist passed a narrower check, and writes need not wait for a scan.
ALTER TABLE booking_mails DROP CONSTRAINT booking_mails_event_type_check,
    ADD CONSTRAINT booking_mails_event_type_check CHECK (event_type IN
      ('EmailSent', 'EmailFailed', 'EmailCancelled', 'EmailCancelTooLate', 'EmailBounced', 'EmailReplayed')) NOT VALID;

-- +goose Down
UPDATE booking_mails SET event_type = 'EmailFailed' WHERE event_type = 'EmailReplayed';
ALTER TABLE booking_mails DROP CONSTRAINT booking_mails_event_type_check,
    ADD CONSTRAINT booking_mails_event_type_check CHECK (event_type IN
      ('EmailSent', 'EmailFailed', 'EmailCancelled', 'EmailCancelTooLate', 'EmailBounced')) NOT VALID;
