-- Which provider an attempt went to, and which one an operator has chosen.

-- +goose Up
-- provider is that of the last claim; '' is the primary. provider_token is the last claim's token while an
-- unresolved attempt may be at another provider than the primary, and else 0.
ALTER TABLE notifications ADD COLUMN provider text NOT NULL DEFAULT '', ADD COLUMN provider_token bigint NOT NULL DEFAULT 0;

-- An earlier release knows only the primary, and its claim leaves provider_token behind.
-- +goose StatementBegin
CREATE FUNCTION claim_for_primary() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF OLD.unsettled > 0 THEN
        RETURN NULL;
    END IF;
    NEW.provider := '';
    NEW.provider_token := 0;
    RETURN NEW;
END $$;
-- +goose StatementEnd

CREATE TRIGGER claim_for_primary BEFORE UPDATE OF token ON notifications
    FOR EACH ROW WHEN (NEW.token > OLD.token AND NEW.provider_token NOT IN (0, NEW.token)) EXECUTE FUNCTION claim_for_primary();

-- Its reconciler would take the primary's log for a proof of absence.
CREATE TRIGGER absence_needs_the_providers_log BEFORE UPDATE OF unsettled ON notifications
    FOR EACH ROW WHEN (OLD.provider_token > 0 AND OLD.status = 'UNKNOWN' AND NEW.unsettled < OLD.unsettled) EXECUTE FUNCTION skip_update();

-- The last row is in force.
CREATE TABLE provider_audit (
    id       bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    provider text        NOT NULL CHECK (provider IN ('primary', 'backup', 'auto')),
    actor    text        NOT NULL,
    reason   text        NOT NULL,
    at       timestamptz NOT NULL DEFAULT statement_timestamp()
);

-- +goose Down
DROP TABLE provider_audit;
DROP TRIGGER absence_needs_the_providers_log ON notifications;
DROP TRIGGER claim_for_primary ON notifications;
DROP FUNCTION claim_for_primary();
ALTER TABLE notifications DROP COLUMN provider, DROP COLUMN provider_token;
