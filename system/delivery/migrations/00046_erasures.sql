-- When each recipient was last erased. It is not a suppression: that can be lifted, and has no phone numbers.

-- +goose Up
CREATE TABLE erasures (
    recipient_hash text        COLLATE "C" PRIMARY KEY,  -- of the canonical address or number
    erased_at      timestamptz NOT NULL
);

-- The suppression began with the erasure, or before it.
INSERT INTO erasures SELECT address_hash, created_at FROM suppressions WHERE reason = 'erased';

-- Whether one of the recipients was erased after a time. The hashes are separated by spaces.
-- An erasure takes the same lock ("eras") exclusively. The function is volatile, so it reads after it has the lock:
-- either it sees the erasure, or the erasure waits for the caller's commit and then finds the caller's rows.
-- +goose StatementBegin
CREATE FUNCTION erased_after(hashes text, occurred_at timestamptz) RETURNS boolean LANGUAGE plpgsql VOLATILE STRICT AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1701994867, 0);
    RETURN EXISTS (SELECT FROM erasures e WHERE e.recipient_hash = ANY(string_to_array(hashes, ' ')) AND e.erased_at > occurred_at);
END $$;
-- +goose StatementEnd

-- +goose Down
DROP FUNCTION erased_after(text, timestamptz);
DROP TABLE erasures;
