-- Runs of emails that one relay has rejected as bad addresses, with no accepted email between them.
-- A long run shows that the relay is broken, and its suppressions are lifted.

-- +goose NO TRANSACTION
-- +goose Up
CREATE TABLE IF NOT EXISTS rejection_runs (
    id         bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    provider   text        NOT NULL,
    first_at   timestamptz NOT NULL,
    last_at    timestamptz NOT NULL,
    rejections bigint      NOT NULL,
    domains    text[]      NOT NULL,  -- the hashes of a few of the recipients' domains
    incident   timestamptz            -- names the alert; NULL while the rejections are believed
);
CREATE INDEX IF NOT EXISTS rejection_runs_order ON rejection_runs (provider, last_at);
CREATE INDEX IF NOT EXISTS rejection_runs_age ON rejection_runs (last_at);
CREATE INDEX IF NOT EXISTS rejection_runs_incidents ON rejection_runs (provider, last_at) WHERE incident IS NOT NULL;

-- The provider and the position in its runs. Both are NULL unless a relay's rejection has made the suppression.
ALTER TABLE suppressions ADD COLUMN IF NOT EXISTS rejected_by text, ADD COLUMN IF NOT EXISTS rejected_at timestamptz;

-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS suppressions_rejected;
CREATE INDEX CONCURRENTLY suppressions_rejected ON suppressions (rejected_by, rejected_at) WHERE rejected_by IS NOT NULL;

-- +goose Down
ALTER TABLE suppressions DROP COLUMN rejected_by, DROP COLUMN rejected_at;
DROP TABLE rejection_runs;
