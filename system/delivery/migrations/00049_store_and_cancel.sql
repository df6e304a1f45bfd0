-- How a request is stored and cancelled, whatever its entrance: HTTP, Kafka, package send, or monolithd's SQL functions.
-- Whoever requests or cancels locks the key in notification_requests first, so the two have an order.
--
-- These functions have their caller's rights, search path and planner settings. Their conditions on a row's status are
-- wrapped in coalesce, so that a plan for a small table takes the index of the keys, and no partial one.

-- +goose Up
-- A valid request as it is stored: see delivery.Prepare. NULL stands for the default of a field.
CREATE TYPE prepared_request AS (
    id           uuid,
    dedupe_key   text,
    digest       bytea,
    reference    text,
    booking_id   text,
    generation   integer,
    type         text,
    channel      text,
    recipient    text,
    payload      jsonb,
    attachments  jsonb,  -- filename, content_type and content_id of each, and as content its index in an array of bytea
    send_after   timestamptz,
    expires_at   timestamptz,
    stale        boolean,
    scheduled    boolean,
    occurred_at  timestamptz,
    erasure_key  text,
    address_hash text
);

-- A UUIDv7, so that new rows share their index pages. The id of a mail event keeps only its first nine bytes, so it has
-- the fraction of the millisecond. The services bring their own ids, which differ there within a process.
CREATE FUNCTION new_notification_id() RETURNS uuid LANGUAGE sql
RETURN (overlay(lpad(to_hex((extract(epoch FROM clock_timestamp()) * 1000 * 4096)::bigint), 15, '0') PLACING '7' FROM 13 FOR 0)
    || encode(substr(uuid_send(gen_random_uuid()), 9), 'hex'))::uuid;

-- The keys that the rows of these requests can have. One that was never attempted has no copy.
-- +goose StatementBegin
CREATE FUNCTION sending_keys(requests text[]) RETURNS text[] LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN requests || ARRAY(
        SELECT request || ':resend:' || generate_series(1, 50) FROM unnest(requests) AS request
        WHERE (SELECT n.token = 0 AND n.status IN ('PENDING', 'CANCELLED') FROM notifications n WHERE n.dedupe_key = request) IS NOT TRUE);
END $$;
-- +goose StatementEnd

-- The transition cancel. It returns the rows that it has changed. It locks no finished row: that has nothing to
-- cancel, and a caller should not wait for the retention, which holds such rows while it deletes them.
-- +goose StatementBegin
CREATE FUNCTION cancel_rows(keys text[]) RETURNS SETOF notifications LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY
    UPDATE notifications n SET
        status = CASE
            WHEN n.status IN ('SENDING', 'UNKNOWN') THEN n.status
            WHEN n.status = 'DEAD' OR n.unsettled = 0 THEN 'CANCELLED'
            ELSE 'UNKNOWN' END,
        cancel_requested = true,
        next_attempt_at = NULL,
        version = n.version + 1,
        changed_at = statement_timestamp()
    WHERE n.id = ANY(ARRAY(
        SELECT c.id FROM notifications c
        WHERE c.dedupe_key = ANY(keys)
          AND coalesce(c.status IN ('PENDING', 'FAILED', 'DEAD') OR c.status IN ('SENDING', 'UNKNOWN') AND NOT c.cancel_requested, false)
        ORDER BY c.dedupe_key || '' FOR NO KEY UPDATE))
    RETURNING n.*;
END $$;
-- +goose StatementEnd

-- Stores the cancellations of different keys in place of their holds, and cancels their rows. A new key gets a tombstone,
-- with one of ids unless that is NULL. It returns the rows that it has made or changed.
-- +goose StatementBegin
CREATE FUNCTION cancel_requests(requests text[], ids uuid[], attempts_allowed integer) RETURNS SETOF notifications LANGUAGE plpgsql AS $$
DECLARE
    new_keys text[];
BEGIN
    WITH stored AS (
        DELETE FROM cancellation_holds WHERE subject = ANY(requests)
    ), noted AS (
        -- A key that fails the condition is locked all the same. Only a row that the statement has inserted has no xmax.
        INSERT INTO notification_requests AS r (dedupe_key, cancelled_at)
        SELECT request, statement_timestamp() FROM unnest(requests) AS request ORDER BY 1
        ON CONFLICT (dedupe_key) DO UPDATE SET cancelled_at = EXCLUDED.cancelled_at WHERE r.cancelled_at IS NULL
        RETURNING r.dedupe_key, r.xmax = 0 AS is_new
    )
    SELECT array_agg(dedupe_key) INTO new_keys FROM noted WHERE is_new;
    IF new_keys IS NOT NULL THEN
        RETURN QUERY
        INSERT INTO notifications AS n
            (id, dedupe_key, booking_id, type, channel, recipient, payload, status, generation, attempt_limit, cancel_requested)
        SELECT coalesce(id, new_notification_id()), request, '', 'TRANSACTIONAL', 'EMAIL', '', '{}', 'CANCELLED', 1, attempts_allowed, true
        FROM unnest(new_keys, ids[:cardinality(new_keys)]) AS u(request, id)
        ON CONFLICT DO NOTHING
        RETURNING n.*;
    END IF;
    RETURN QUERY SELECT * FROM cancel_rows(sending_keys(requests));
END $$;
-- +goose StatementEnd

-- Whether a caller has given the dedupe key of another request for a key that is not known. Its cancellation would stop nothing.
-- +goose StatementBegin
CREATE FUNCTION is_mistaken_key(key text) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF NOT starts_with(key, 'request:') THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM notification_requests WHERE dedupe_key = key)
        AND NOT EXISTS (SELECT FROM notification_requests WHERE dedupe_key = 'request:' || key);
END $$;
-- +goose StatementEnd

-- Gives a tombstone the recipient and the type of its request, which a cancellation need not name. It does so once, and
-- not for an address that is erased or has no hash, so that a repeated event undoes no erasure. It is no transition.
-- It leaves out a locked row, because no other message should wait for a note.
-- +goose StatementBegin
CREATE FUNCTION note_late_request(of_key text, is_stale boolean, its_type text, its_channel text, its_recipient text,
    its_hash text, erasure_key text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE notifications n SET
        late_request = CASE WHEN is_stale THEN 'stale' ELSE 'fresh' END,
        type = its_type,
        channel = its_channel,
        recipient = CASE
            WHEN its_hash IS NULL OR erased_after(erasure_key, '-infinity') THEN n.recipient
            WHEN (SELECT x.address = '' FROM suppressions x WHERE x.address_hash = its_hash) THEN n.recipient
            ELSE its_recipient END
    WHERE n.id = (
        SELECT t.id FROM notifications t WHERE t.dedupe_key = of_key AND coalesce(t.event_id, t.late_request) IS NULL
        FOR NO KEY UPDATE SKIP LOCKED);
END $$;
-- +goose StatementEnd

-- What a request gets that has locked its key, and has made no row: 'repeated', 'cancelled' or 'conflict'.
-- +goose StatementBegin
CREATE FUNCTION answer_known_request(asked prepared_request) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    kept       notification_requests;
    own_status text := (
        SELECT n.status FROM notifications n WHERE n.dedupe_key = asked.dedupe_key AND coalesce(n.event_id, n.dedupe_key) = asked.dedupe_key || '');
BEGIN
    SELECT * INTO kept FROM notification_requests WHERE dedupe_key = asked.dedupe_key;
    IF coalesce(own_status, kept.status) IS NULL AND kept.created_at = statement_timestamp() THEN
        -- The key is new, but a booking's event has occupied its row, as an earlier release allowed.
        DELETE FROM notification_requests WHERE dedupe_key = asked.dedupe_key;
        RETURN 'conflict';
    ELSIF kept.digest <> asked.digest THEN
        RETURN 'conflict';
    ELSIF coalesce(own_status, kept.status) IS DISTINCT FROM 'CANCELLED' THEN
        RETURN 'repeated';
    END IF;
    PERFORM note_late_request(asked.dedupe_key, asked.stale, asked.type, asked.channel, asked.recipient, asked.address_hash, asked.erasure_key);
    RETURN 'cancelled';
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION store_attachments(asked prepared_request, contents bytea[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO notification_attachments (dedupe_key, position, filename, content_type, content_id, content)
    SELECT asked.dedupe_key, place - 1, file ->> 'filename', file ->> 'content_type', file ->> 'content_id', contents[(file -> 'content')::integer]
    FROM jsonb_array_elements(asked.attachments) WITH ORDINALITY AS f(file, place);
END $$;
-- +goose StatementEnd

-- Cancels the new rows whose booking was cancelled before, and returns all rows as they are then. late.go explains the
-- locks. Nobody who has one waits for a new row of a request.
-- +goose StatementBegin
CREATE FUNCTION cancel_rows_of_cancelled_bookings(made notifications[]) RETURNS notifications[] LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1651470187, hashtext(m.booking_id)) FROM unnest(made) m
    WHERE m.booking_id <> '' ORDER BY hashtext(m.booking_id);
    PERFORM FROM cancel_rows(ARRAY(
        SELECT m.dedupe_key FROM unnest(made) m
        WHERE m.generation <= (SELECT c.generation FROM cancelled_bookings c WHERE c.booking_id = m.booking_id)));
    RETURN ARRAY(SELECT n FROM notifications n WHERE n.id = ANY(ARRAY(SELECT m.id FROM unnest(made) m)));
END $$;
-- +goose StatementEnd

-- Stores requests with different keys. prepared is an array of prepared_request. It answers for each, in no order: with
-- 'requested' and the new row, or as answer_known_request does. A new row has a send_after, now at the earliest.
--
-- IS TRUE or IS FALSE after IN makes Postgres hash the list. It might otherwise join two large arrays row by row.
-- +goose StatementBegin
CREATE FUNCTION store_requests(prepared jsonb, contents bytea[], attempts_allowed integer)
RETURNS TABLE (request text, outcome text, made notifications) LANGUAGE plpgsql AS $$
DECLARE
    new_rows notifications[];
BEGIN
    WITH asked AS (
        SELECT * FROM jsonb_populate_recordset(NULL::prepared_request, prepared)
    ), taken AS (
        -- A key keeps its first digest, which may follow an early cancellation. A key that fails the condition is
        -- locked all the same. Only a row that the statement has inserted has no xmax.
        INSERT INTO notification_requests AS r (dedupe_key, digest, reference)
        SELECT dedupe_key, digest, reference FROM asked ORDER BY 1
        ON CONFLICT (dedupe_key) DO UPDATE SET digest = EXCLUDED.digest, reference = EXCLUDED.reference WHERE r.digest IS NULL
        RETURNING r.dedupe_key, r.xmax = 0 AS is_new
    ), inserted AS (
        -- The transition insert. OFFSET 0 makes one call of erased_after for each row. A booking's row has its send_after
        -- also in next_attempt_at, because the hold of an earlier release overwrites the first.
        INSERT INTO notifications AS n (id, dedupe_key, event_id, booking_id, generation, type, channel, recipient, payload, status,
            cancel_requested, attempt_limit, send_after, next_attempt_at, expires_at, scheduled)
        SELECT coalesce(a.id, new_notification_id()), a.dedupe_key, a.dedupe_key,
            coalesce(a.booking_id, ''), coalesce(a.generation, 1), a.type, a.channel,
            CASE WHEN a.erased THEN '' ELSE a.recipient END,
            CASE WHEN a.erased THEN '{}' ELSE a.payload END,
            CASE WHEN a.erased THEN 'CANCELLED' WHEN a.stale THEN 'EXPIRED' ELSE 'PENDING' END,
            a.erased, attempts_allowed, a.due_at,
            CASE WHEN a.booking_id IS NOT NULL AND a.stale IS NOT TRUE AND NOT a.erased THEN a.due_at END,
            a.expires_at, a.scheduled IS TRUE OR a.due_at > statement_timestamp()
        FROM (
            SELECT *, erased_after(erasure_key, occurred_at) IS TRUE AS erased, greatest(send_after, statement_timestamp()) AS due_at
            FROM asked WHERE (dedupe_key IN (SELECT dedupe_key FROM taken WHERE is_new)) IS TRUE OFFSET 0
        ) a
        ON CONFLICT DO NOTHING
        RETURNING n
    )
    SELECT ARRAY(TABLE inserted) INTO new_rows;

    IF cardinality(new_rows) < jsonb_array_length(prepared) THEN
        RETURN QUERY
        SELECT a.dedupe_key, answer_known_request(a), NULL::notifications FROM jsonb_populate_recordset(NULL::prepared_request, prepared) a
        WHERE (a.dedupe_key IN (SELECT m.dedupe_key FROM unnest(new_rows) m)) IS FALSE;
    END IF;
    IF prepared @? '$[*].booking_id' THEN
        new_rows := cancel_rows_of_cancelled_bookings(new_rows);
    END IF;
    IF cardinality(contents) > 0 THEN
        -- A cancelled email gets no files: nobody will need them, and their recipient may be erased.
        PERFORM store_attachments(a, contents) FROM jsonb_populate_recordset(NULL::prepared_request, prepared) a
        WHERE a.attachments IS NOT NULL AND (a.dedupe_key IN (SELECT m.dedupe_key FROM unnest(new_rows) m WHERE m.status <> 'CANCELLED')) IS TRUE;
    END IF;
    outcome := 'requested';
    FOREACH made IN ARRAY new_rows LOOP
        request := made.dedupe_key;
        RETURN NEXT;
    END LOOP;
END $$;
-- +goose StatementEnd

-- +goose Down
DROP FUNCTION store_requests, cancel_rows_of_cancelled_bookings, store_attachments, answer_known_request, note_late_request,
    is_mistaken_key, cancel_requests, cancel_rows, sending_keys, new_notification_id;
DROP TYPE prepared_request;
