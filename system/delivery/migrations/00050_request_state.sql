-- The state of a request as its caller sees it, over HTTP and in SQL. It has neither the recipient nor the data.

-- +goose Up
CREATE FUNCTION rfc3339(t timestamptz) RETURNS text LANGUAGE sql STABLE
RETURN rtrim(rtrim(to_char(t AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US'), '0'), '.') || 'Z';

-- Whether a copy of the email has bounced, and another one was delivered and has not.
--
-- A bounce overrules the delivery with the same id. If either has no id, it does so once as many copies have
-- bounced as can exist, which is the row's unsettled. An earlier release stores no bounced copy, so its bounces count.
-- +goose StatementBegin
CREATE FUNCTION delivered_despite_bounce(of_id uuid, unsettled integer) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM provider_deliveries d, unnest(d.provider_ids) AS delivered(id),
            (SELECT array_agg(c.provider_id) AS ids FROM bounced_copies c WHERE c.notification_id = of_id) AS bounced
        WHERE d.notification_id = of_id AND CASE
            WHEN bounced.ids IS NULL OR delivered.id = ANY(array_remove(bounced.ids, '')) THEN false
            WHEN delivered.id = '' OR '' = ANY(bounced.ids) THEN cardinality(bounced.ids) < unsettled
            ELSE true END);
END $$;
-- +goose StatementEnd

-- Hides addresses and phone numbers, as logging.Mask does.
CREATE FUNCTION mask_recipients(reason text) RETURNS text LANGUAGE sql IMMUTABLE
RETURN regexp_replace(
    regexp_replace(reason, '(?:"[^"\r\n]{1,64}"|([^\s<>()\[\]",;:@=])[^\s<>()\[\]",;:@=]*)@([^\s<>()\[\]",;:@]+)', '\1***@\2', 'g'),
    '(\+[1-9]\d)\d{3,11}(\d\d)\y', '\1***\2', 'g');

-- One row of a request. A NULL is left out of the JSON.
CREATE TYPE sending_state AS (
    dedupe_key       text,
    status           text,
    attempts         integer,
    provider_id      text,
    last_error       text,
    provider_reports json,
    created_at       text,
    changed_at       text,
    sent_at          text,
    discarded        boolean,
    deleted          boolean
);

-- Table provider_reports belongs to the migrations of package wiring. A caller takes a listed bounce for the outcome,
-- so that of a second copy is left out.
-- +goose StatementBegin
CREATE FUNCTION state_of_sending(n notifications) RETURNS sending_state LANGUAGE plpgsql STABLE AS $$
DECLARE
    reports   json;
    is_purged boolean := n.recipient = '' AND n.last_error = 'its content was deleted after the retention';
BEGIN
    IF n.token > 0 THEN
        SELECT json_agg(json_build_object(
            'event', r.event, 'provider_id', r.provider_id, 'reason', nullif(mask_recipients(r.reason), ''), 'reported_at', rfc3339(r.told_at)
        ) ORDER BY r.told_at, r.event) INTO reports
        FROM provider_reports r
        WHERE r.notification_id = n.id AND NOT (r.event IN ('bounced', 'suppressed', 'failed') AND delivered_despite_bounce(n.id, n.unsettled));
    END IF;
    RETURN (n.dedupe_key, n.status, n.attempts, n.provider_msg_id, n.last_error, reports, rfc3339(n.created_at), rfc3339(n.changed_at),
        rfc3339(n.sent_at), nullif(n.status = 'UNKNOWN' AND n.discarded_at IS NOT NULL, false), nullif(is_purged, false))::sending_state;
END $$;
-- +goose StatementEnd

CREATE FUNCTION state_of_deleted_sending(its_key text, its_status text, created_at timestamptz, changed_at timestamptz, sent_at timestamptz)
RETURNS sending_state LANGUAGE sql STABLE
RETURN (its_key, its_status, NULL, NULL, NULL, NULL, rfc3339(created_at), rfc3339(changed_at), rfc3339(sent_at), NULL, true)::sending_state;

-- The most successful sending, and the newest of several, as package sendagain chooses it. sendings has the oldest first.
-- +goose StatementBegin
CREATE FUNCTION decisive_sending(sendings sending_state[]) RETURNS sending_state LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF cardinality(sendings) = 1 THEN
        RETURN sendings[1];
    END IF;
    RETURN sendings[(
        SELECT s.ordinality FROM unnest(sendings) WITH ORDINALITY s
        ORDER BY CASE
            WHEN s.status IN ('CANCELLED', 'EXPIRED') THEN 0
            WHEN s.status = 'DEAD' THEN 1
            WHEN s.status = 'SENT' AND s.provider_reports::jsonb @? '$[*].event ? (@ == "bounced" || @ == "suppressed" || @ == "failed")' THEN 2
            WHEN s.status = 'UNKNOWN' THEN 3
            WHEN s.status <> 'SENT' THEN 4
            ELSE 5 END DESC, s.ordinality DESC
        LIMIT 1)];
END $$;
-- +goose StatementEnd

-- The caller's send_after. Every other request has the time of its insert there. An earlier release has overwritten it
-- while the booking was on hold; until the first attempt, it is also in next_attempt_at.
-- +goose StatementBegin
CREATE FUNCTION requested_send_after(n notifications) RETURNS timestamptz LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    requested timestamptz := n.send_after;
BEGIN
    IF n.booking_id <> '' AND n.send_after = '2200-01-01Z' THEN
        requested := CASE WHEN n.token = 0 THEN n.next_attempt_at END;
    END IF;
    RETURN CASE WHEN requested > n.created_at THEN requested END;
END $$;
-- +goose StatementEnd

-- Names the cancellation of the row's booking, which the caller may not know of.
-- +goose StatementBegin
CREATE FUNCTION why_cancelled(n notifications) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        SELECT format('it belongs to generation %s of booking %s, which was cancelled. If the booking was reopened, '
            'ask with a new key and its present generation, which is at least %s', n.generation, n.booking_id, c.generation::bigint + 1)
        FROM cancelled_bookings c WHERE c.booking_id = n.booking_id AND c.generation >= n.generation);
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION holds_of(booking text, of_generation integer, request text) RETURNS json LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        SELECT json_agg(json_build_object('of', h.subject, 'parked', h.parked, 'since', rfc3339(h.created_at)) ORDER BY h.created_at)
        FROM (
            SELECT * FROM cancellation_holds WHERE subject IN ('booking:' || booking, request) AND generation >= of_generation
            ORDER BY created_at LIMIT 100
        ) h);
END $$;
-- +goose StatementEnd

-- Returns NULL for a key that is not known. It is volatile, so that it sees what its statement has stored. It reads
-- the key after the rows, so a row that the retention deletes meanwhile is not missed.
-- +goose StatementBegin
CREATE FUNCTION request_state(request text) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
    original     notifications;
    copies       notifications[] := '{}';
    copy         notifications;
    booked       notifications;  -- a row that knows the booking
    kept         notification_requests;
    sendings     sending_state[];
    decisive     sending_state;
    is_cancelled boolean;
    holds        json;
BEGIN
    SELECT * INTO original FROM notifications WHERE dedupe_key = request;
    IF (original.token = 0 AND original.status IN ('PENDING', 'CANCELLED')) IS NOT TRUE THEN
        copies := ARRAY(
            SELECT n FROM notifications n WHERE n.dedupe_key = ANY(array_remove((SELECT sending_keys(ARRAY[request])), request))
            ORDER BY n.created_at);
    END IF;
    SELECT * INTO kept FROM notification_requests WHERE dedupe_key = request;

    IF original.id IS NOT NULL THEN
        sendings := ARRAY[state_of_sending(original)];
    ELSIF kept.status IS NOT NULL THEN
        sendings := ARRAY[state_of_deleted_sending(request, kept.status, kept.created_at, kept.ended_at, NULL)];
    ELSE
        RETURN NULL;
    END IF;
    IF kept.resent_at IS NOT NULL THEN
        sendings := sendings || state_of_deleted_sending(kept.resent_key, 'SENT', NULL, kept.resent_at, kept.resent_at);
    END IF;
    is_cancelled := original.cancel_requested IS TRUE;
    booked := original;
    FOREACH copy IN ARRAY copies LOOP
        sendings := sendings || state_of_sending(copy);
        is_cancelled := is_cancelled OR copy.cancel_requested;
        booked := copy;
    END LOOP;
    decisive := decisive_sending(sendings);

    -- The rows show neither a cancellation that is held, nor one that came after their expiry.
    IF cardinality(sendings) > 1 OR NOT (decisive.status = 'SENT' OR decisive.status = 'CANCELLED' AND is_cancelled) THEN
        IF cancellation_of(booked.booking_id, coalesce(booked.generation, 1), request) <> 'none' THEN
            is_cancelled := true;
            holds := holds_of(booked.booking_id, coalesce(booked.generation, 1), request);
        END IF;
    END IF;

    RETURN json_strip_nulls(json_build_object(
        'key', substr(request, length('request:') + 1),
        'dedupe_key', request,
        'status', decisive.status,
        'attempts', decisive.attempts,
        'provider_id', decisive.provider_id,
        'last_error', decisive.last_error,
        'provider_reports', decisive.provider_reports,
        'created_at', (sendings[1]).created_at,
        'changed_at', decisive.changed_at,
        'sent_at', decisive.sent_at,
        'discarded', decisive.discarded,
        'deleted', decisive.deleted,
        'reason', CASE WHEN decisive.status = 'CANCELLED' THEN why_cancelled(original) END,
        -- A tombstone has no event, and neither a channel nor a lane of its own.
        'channel', CASE WHEN original.event_id IS NOT NULL THEN original.channel END,
        'lane', CASE WHEN original.event_id IS NOT NULL THEN translate(lower(replace(original.type, '_CONFIRMATION', '')), '_', '-') END,
        'template', original.payload ->> 'template',
        'reference', kept.reference,
        'booking_id', nullif(original.booking_id, ''),
        'cancel_requested', nullif(is_cancelled, false),
        'send_after', rfc3339(requested_send_after(original)),
        'expires_at', rfc3339(original.expires_at),
        'holds', holds,
        'sendings', CASE WHEN cardinality(sendings) > 1 THEN to_json(sendings) END));
END $$;
-- +goose StatementEnd

-- +goose Down
DROP FUNCTION request_state, holds_of, why_cancelled, requested_send_after, decisive_sending, state_of_deleted_sending,
    state_of_sending, mask_recipients, delivered_despite_bounce, rfc3339;
DROP TYPE sending_state;
