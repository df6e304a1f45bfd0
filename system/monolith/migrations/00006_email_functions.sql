-- The functions that applications call in their own transactions: see docs/system/send-in-a-transaction.md.
-- Programs that were built with package send call them too, so a change that breaks a caller needs a new name.

-- +goose Up
-- Refuses a new or replaced row that could never be sent. A repeat is not checked, because it may come after the expiry.
-- +goose StatementBegin
CREATE FUNCTION check_new_email(n notifications) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    -- Each ASCII character that is allowed, and all others.
    atom  CONSTANT text := '[^\x01- "(),.:;<>@\[-\]\x7f]+';
    label CONSTANT text := '[^\x01-,./:-@\[-^`{-\x7f]+';
BEGIN
    IF n.expires_at <= statement_timestamp() THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = format('%s: expires_at is in the past: it is %s now', n.dedupe_key, rfc3339(statement_timestamp()));
    ELSIF n.recipient !~ ('^' || atom || '(?:\.' || atom || ')*@' || label || '(?:\.' || label || ')*$')
        OR strpos('''`#=*|', left(n.recipient, 1)) > 0
        OR octet_length(n.recipient) > length(n.recipient) AND n.recipient ~ invisible_character()
    THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = n.dedupe_key || ': to must be one address of the form name@domain, without a name, quotes or spaces';
    ELSIF strpos(n.payload ->> 'reply_to', '@') = 0 THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = n.dedupe_key || ': reply_to must have an address of the form name@domain';
    END IF;
END $$;
-- +goose StatementEnd

-- request_emails for the first two arguments of store_requests. Package send calls it.
-- +goose StatementBegin
CREATE FUNCTION request_prepared(prepared jsonb, contents bytea[]) RETURNS TABLE (key text, outcome text) LANGUAGE plpgsql AS $$
DECLARE
    twice  text;
    stored record;
    passed text;
BEGIN
    IF jsonb_array_length(prepared) > 1 THEN
        SELECT a.dedupe_key INTO twice FROM jsonb_to_recordset(prepared) AS a(dedupe_key text) GROUP BY 1 HAVING count(*) > 1;
        PERFORM require_valid(twice IS NULL, twice || ': the key appears twice in one call');
    END IF;
    FOR stored IN SELECT * FROM store_requests(prepared, contents, 0) LOOP
        key := substr(stored.request, length('request:') + 1);
        outcome := stored.outcome;
        IF outcome = 'conflict' THEN
            RAISE SQLSTATE 'MP409' USING MESSAGE = format('key "%s" has other values: repeat them exactly, replace the email, or use a new key', key);
        ELSIF outcome = 'requested' THEN
            passed := check_new_email(stored.made); -- PERFORM would start a query for each email
        END IF;
        RETURN NEXT;
    END LOOP;
END $$;
-- +goose StatementEnd

-- The order of the answers is that of the emails.
-- +goose StatementBegin
CREATE FUNCTION request_emails(emails json) RETURNS TABLE (key text, outcome text) LANGUAGE plpgsql AS $$
DECLARE
    p        record := prepare_emails(emails);
    outcomes jsonb := (SELECT jsonb_object_agg(r.key, r.outcome) FROM request_prepared(p.prepared, p.contents) r);
BEGIN
    RETURN QUERY
    SELECT asked.key, outcomes ->> asked.key
    FROM (SELECT substr(a.dedupe_key, length('request:') + 1) AS key FROM jsonb_to_recordset(p.prepared) AS a(dedupe_key text)) asked;
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION request_email(email json) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    p record := prepare_emails(json_build_array(email));
BEGIN
    RETURN (SELECT outcome FROM request_prepared(p.prepared, p.contents));
END $$;
-- +goose StatementEnd

-- Gives a row that was never claimed the values of another request, and makes it unchecked. The caller has locked its key.
-- An update that loses to a claim keeps the row's lock, so it is undone: the worker must be able to record its attempt.
-- +goose StatementBegin
CREATE FUNCTION replace_waiting_row(asked prepared_request, contents bytea[]) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    due_at   timestamptz := greatest(asked.send_after, statement_timestamp());
    replaced notifications;
BEGIN
    UPDATE notifications n SET
        type = asked.type,
        recipient = asked.recipient,
        payload = asked.payload,
        send_after = due_at,
        next_attempt_at = CASE WHEN n.booking_id <> '' THEN due_at END,
        expires_at = asked.expires_at,
        scheduled = due_at > statement_timestamp(),
        attempt_limit = 0,
        unchecked = true,
        unrenderable_since = NULL,
        last_error = NULL,
        published_at = NULL,
        uncounted_wait = '0',
        created_at = statement_timestamp(),
        changed_at = statement_timestamp(),
        version = n.version + 1
    WHERE n.dedupe_key = asked.dedupe_key
      AND coalesce(n.status = 'PENDING' AND n.token = 0 AND cancellation_of(n.booking_id, n.generation, n.dedupe_key) = 'none', false)
    RETURNING n.* INTO STRICT replaced;
    PERFORM check_new_email(replaced);
    UPDATE notification_requests SET digest = asked.digest, reference = asked.reference WHERE dedupe_key = asked.dedupe_key;
    DELETE FROM notification_attachments WHERE dedupe_key = asked.dedupe_key;
    PERFORM store_attachments(asked, contents);
    RETURN true;
EXCEPTION WHEN no_data_found THEN
    RETURN false;
END $$;
-- +goose StatementEnd

-- replace_email for one prepared_request in an array. Package send calls it.
-- +goose StatementBegin
CREATE FUNCTION replace_prepared(prepared jsonb, contents bytea[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    asked        prepared_request := jsonb_populate_record(NULL::prepared_request, prepared -> 0);
    stored       record;
    n            notifications;
    cancellation text;
BEGIN
    SELECT * INTO STRICT stored FROM store_requests(prepared, contents, 0);
    IF stored.outcome = 'requested' THEN
        PERFORM check_new_email(stored.made);
        RETURN 'requested';
    ELSIF stored.outcome = 'conflict' THEN
        IF replace_waiting_row(asked, contents) THEN
            RETURN 'replaced';
        END IF;
    END IF;
    SELECT * INTO n FROM notifications WHERE dedupe_key = asked.dedupe_key;
    cancellation := cancellation_of(n.booking_id, coalesce(n.generation, 1), asked.dedupe_key);
    RETURN CASE
        WHEN n.recipient = '' AND (n.event_id IS NOT NULL OR n.late_request = 'erased') AND (state_of_sending(n)).deleted IS NULL THEN 'erased'
        WHEN request_state(asked.dedupe_key) ->> 'status' = 'CANCELLED' OR n.status = 'PENDING' AND cancellation = 'stored' THEN 'cancelled'
        WHEN cancellation = 'held' THEN 'held'
        WHEN stored.outcome = 'repeated' THEN 'unchanged'
        ELSE 'too-late' END;
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION replace_email(email json) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    p record := prepare_emails(json_build_array(email));
BEGIN
    RETURN replace_prepared(p.prepared, p.contents);
END $$;
-- +goose StatementEnd

-- What the cancellation of a request has found. One sending may be sent while another is unresolved.
-- +goose StatementBegin
CREATE FUNCTION found_by_cancellation(request text, OUT is_sent boolean, OUT is_unresolved boolean) LANGUAGE plpgsql AS $$
BEGIN
    SELECT coalesce(bool_or(n.status = 'SENT'), false)
            OR (SELECT r.status IS NOT DISTINCT FROM 'SENT' OR r.resent_at IS NOT NULL FROM notification_requests r WHERE r.dedupe_key = request),
        coalesce(bool_or(n.status IN ('SENDING', 'UNKNOWN')), false)
    INTO is_sent, is_unresolved FROM notifications n WHERE n.dedupe_key = ANY((SELECT sending_keys(ARRAY[request]))::text[]);
END $$;
-- +goose StatementEnd

-- Cancels different requests, and returns a JSON object with the outcomes of those that it was not in time for.
--
-- A worker must be able to record its attempt while the caller's transaction lasts, and an UNKNOWN email needs an alert.
-- So such a row does not stay locked: the cancellations are undone, and repeated without it. A hold forbids its further
-- attempts, and monolithd stores its cancellation.
-- +goose StatementBegin
CREATE FUNCTION cancel_or_hold(requests text[]) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
    outcomes   jsonb := '{}';
    missed     jsonb;
    untried    text[];
    unresolved text[];
BEGIN
    WHILE cardinality(requests) > 0 LOOP
        BEGIN
            untried := ARRAY(SELECT dedupe_key FROM cancel_requests(requests, NULL, 0) WHERE token = 0 AND strpos(dedupe_key, ':resend:') = 0);
            IF cardinality(untried) = cardinality(requests) THEN
                RETURN outcomes;
            END IF;
            SELECT jsonb_object_agg(request, CASE WHEN f.is_sent THEN 'too-late' ELSE 'undecided' END), array_agg(request) FILTER (WHERE f.is_unresolved)
            INTO missed, unresolved
            FROM (SELECT unnest(requests) EXCEPT SELECT unnest(untried)) AS others(request), found_by_cancellation(request) f
            WHERE f.is_sent OR f.is_unresolved;
            outcomes := outcomes || coalesce(missed, '{}');
            IF unresolved IS NULL THEN
                RETURN outcomes;
            END IF;
            RAISE SQLSTATE 'MP000';
        EXCEPTION WHEN SQLSTATE 'MP000' THEN
            -- NOT EXISTS, because a conflict would wait for the transaction that is storing the same cancellation.
            INSERT INTO cancellation_holds (subject, source, generation, parked)
            SELECT request, '', 2147483647, false FROM unnest(unresolved) AS request
            WHERE (SELECT true FROM cancellation_holds h WHERE h.subject = request AND h.source = '') IS NULL ORDER BY 1
            ON CONFLICT DO NOTHING;
            requests := ARRAY(SELECT unnest(requests) EXCEPT SELECT unnest(unresolved));
        END;
    END LOOP;
    RETURN outcomes;
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION dedupe_key_to_cancel(key text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF is_mistaken_key(key) THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = format('"%s" is a dedupe_key: give the key, without "request:"', key);
    END IF;
    RETURN dedupe_key_of(key);
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION cancel_email(key text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    request text := dedupe_key_to_cancel(key);
BEGIN
    RETURN coalesce(cancel_or_hold(ARRAY[request]) ->> request, 'cancelled');
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION cancel_emails(keys text[]) RETURNS TABLE (key text, outcome text) LANGUAGE plpgsql AS $$
DECLARE
    outcomes jsonb := cancel_or_hold(ARRAY(SELECT DISTINCT dedupe_key_to_cancel(k) FROM unnest(keys) AS k));
BEGIN
    RETURN QUERY SELECT k, coalesce(outcomes ->> ('request:' || k), 'cancelled') FROM unnest(keys) AS k;
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION cancel_reference(reference text) RETURNS TABLE (key text, outcome text) LANGUAGE plpgsql AS $$
BEGIN
    PERFORM check_short_text('reference', reference);
    RETURN QUERY SELECT * FROM cancel_emails(ARRAY(
        SELECT substr(r.dedupe_key, length('request:') + 1) FROM notification_requests r
        WHERE r.reference = cancel_reference.reference ORDER BY r.dedupe_key || ''));
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION email_status(key text) RETURNS json LANGUAGE plpgsql AS $$
BEGIN
    RETURN request_state(dedupe_key_of(key));
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION email_statuses(keys text[]) RETURNS TABLE (key text, status json) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT k, request_state(dedupe_key_of(k)) FROM unnest(keys) AS k;
END $$;
-- +goose StatementEnd

-- The values of a request, in the form in which request_email takes them. It is NULL without a stored email.
-- +goose StatementBegin
CREATE FUNCTION stored_email(key text) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
    request text := dedupe_key_of(key);
BEGIN
    RETURN (
        -- The data is added afterwards, because it keeps its nulls.
        SELECT jsonb_strip_nulls(jsonb_build_object(
            'key', key,
            'to', n.recipient,
            'name', n.payload -> 'name',
            'reply_to', n.payload -> 'reply_to',
            'template', n.payload -> 'template',
            'locale', n.payload -> 'recipient' -> 'locale',
            'urgent', nullif(n.type = 'URGENT', false),
            'send_after', rfc3339(requested_send_after(n)),
            'expires_at', rfc3339(n.expires_at),
            'reference', (SELECT r.reference FROM notification_requests r WHERE r.dedupe_key = request),
            'attachments', (
                SELECT jsonb_agg(jsonb_build_object(
                    'filename', a.filename, 'content_type', nullif(a.content_type, ''), 'content_id', nullif(a.content_id, ''),
                    'content', replace(encode(a.content, 'base64'), E'\n', '')) ORDER BY a.position)
                FROM notification_attachments a WHERE a.dedupe_key = request)
        )) || jsonb_build_object('data', coalesce(n.payload -> 'data', '{}'))
        FROM notifications n WHERE n.dedupe_key = request AND n.payload ? 'template');
END $$;
-- +goose StatementEnd

-- These functions run with monolithd's rights, search path and planner settings (pgsession.PreferIndexes), whatever
-- their caller's are. A role that may request emails with 7a906158's package send gets all but stored_email.
-- +goose StatementBegin
DO $$
DECLARE
    own_schema regnamespace := (SELECT relnamespace FROM pg_class WHERE oid = 'notification_requests'::regclass);
    signature  text;
    sender     regrole;
BEGIN
    FOREACH signature IN ARRAY ARRAY[
        'request_email(json)', 'request_emails(json)', 'request_prepared(jsonb, bytea[])', 'replace_email(json)', 'replace_prepared(jsonb, bytea[])',
        'cancel_email(text)', 'cancel_emails(text[])', 'cancel_reference(text)', 'email_status(text)', 'email_statuses(text[])', 'stored_email(text)'
    ] LOOP
        EXECUTE format('ALTER FUNCTION %s SECURITY DEFINER SET search_path = %s, pg_temp '
            'SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan', signature, own_schema);
        EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', signature);
        CONTINUE WHEN signature = 'stored_email(text)';
        FOR sender IN
            SELECT acl.grantee FROM pg_class c, aclexplode(c.relacl) acl
            WHERE c.oid IN ('notifications'::regclass, 'notification_requests'::regclass)
              AND acl.grantee <> 0 AND acl.privilege_type IN ('SELECT', 'INSERT', 'UPDATE')
            GROUP BY acl.grantee HAVING count(DISTINCT (c.oid, acl.privilege_type)) = 6
        LOOP
            EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', signature, sender);
        END LOOP;
    END LOOP;
END $$;
-- +goose StatementEnd

-- +goose Down
DROP FUNCTION stored_email, email_statuses, email_status, cancel_reference, cancel_emails, cancel_email, cancel_or_hold,
    dedupe_key_to_cancel, found_by_cancellation, replace_email, replace_prepared, replace_waiting_row, request_email, request_emails,
    request_prepared, check_new_email;
