-- Finds the events about an address, a phone number, a booking or a key: see system/ops/trace/search_parked.go.
--
-- The index is over the event itself. So it has the events of every release, and forgets what erase and purge remove.

-- +goose NO TRANSACTION
-- +goose Up
-- A body need not be JSON, or even UTF-8, so it is read in the escape format of bytea. An address is in lower case.
-- A phone number is there by its last 7 to 10 digits, with and without its first two.
-- The limits keep a huge event from delaying its parking, and a long value from failing it.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION parked_names(record_key bytea, body bytea) RETURNS text[]
LANGUAGE sql IMMUTABLE PARALLEL SAFE COST 10000 AS $$
  WITH fields (value) AS (
    SELECT encode(record_key, 'escape') COLLATE "C"
    UNION
    (SELECT btrim(found[1]) FROM regexp_matches(encode(body, 'escape') COLLATE "C",
      '"(?:recipient|phone|to|booking_id|dedupe_key|key)"\s*:\s*"([^"]*)"', 'g') AS found LIMIT 100)
  ), short AS (
    SELECT value FROM fields WHERE length(value) BETWEEN 1 AND 2000
  )
  SELECT ARRAY(
    SELECT value FROM short
    UNION
    SELECT lower(substring(regexp_replace(value, '\\\\u003[ce]', ' ', 'g') FROM '[^\s<>,;:]+@[^\s<>,;:]+')) FROM short
    WHERE strpos(value, '@') > 0
    UNION
    SELECT prefix || '*' || right(value, digits)
    FROM short, generate_series(7, 10) AS digits, unnest(ARRAY['', left(value, 3)]) AS prefix
    WHERE value ~ '^\+\d+$')
$$;
-- +goose StatementEnd

-- CONCURRENTLY, so that running processes go on writing. An interrupted build leaves an invalid index.
DROP INDEX CONCURRENTLY IF EXISTS parked_events_names;
CREATE INDEX CONCURRENTLY parked_events_names ON parked_events USING gin (parked_names(record_key, body)) WITH (fastupdate = off);

-- +goose Down
DROP INDEX CONCURRENTLY parked_events_names;
DROP FUNCTION parked_names;
