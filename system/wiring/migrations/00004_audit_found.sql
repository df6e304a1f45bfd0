-- +goose Up
-- An operator found the email at the provider: its row was UNKNOWN and is SENT.
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again', 'found'));

-- +goose Down
ALTER TABLE dlq_audit DROP CONSTRAINT dlq_audit_action_check,
    ADD CONSTRAINT dlq_audit_action_check CHECK (action IN ('replay', 'discard', 'send-again')) NOT VALID;
