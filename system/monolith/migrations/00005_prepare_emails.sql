-- Reads emails in the JSON of POST /notifications, as contract.DecodeRequest and delivery.Prepare do in Go.
-- A property test holds the two equal. What needs the templates is checked after the commit.

-- +goose Up
-- +goose StatementBegin
CREATE FUNCTION require_valid(condition boolean, problem text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF condition IS NOT TRUE THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = problem;
    END IF;
    RETURN true;
END $$;
-- +goose StatementEnd

-- The dedupe key of a caller's key.
-- +goose StatementBegin
CREATE FUNCTION dedupe_key_of(key text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF (length(key) <= 200 AND key ~ '^[A-Za-z0-9][A-Za-z0-9._:@+=~-]*$') IS NOT TRUE THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = 'key must be 1 to 200 letters, digits or characters of ._:@+=~- and begin with a letter or digit';
    ELSIF strpos(':' || key, ':resend:') > 0 THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = 'key must not have "resend:" at its start or after a colon: send-again makes such keys';
    END IF;
    RETURN 'request:' || key;
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION check_short_text(field text, value text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(value, '') = '' THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = field || ' is empty or missing';
    ELSIF octet_length(value) > 256 THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = format('%s has %s bytes, the limit is 256', field, octet_length(value));
    ELSIF value ~ '[\x01-\x1f\x7f-\x9f]' THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = field || ' holds a control character';
    END IF;
END $$;
-- +goose StatementEnd

-- Refuses a member that is unknown, repeated, or of another type than in the map types. Each may be null.
-- +goose StatementBegin
CREATE FUNCTION check_members(object json, what text, types jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    member record;
    seen   text[] := '{}';
BEGIN
    PERFORM require_valid(json_typeof(object) = 'object', what || ' must be a JSON object');
    FOR member IN SELECT key AS name, json_typeof(value) AS type FROM json_each(object) LOOP
        IF NOT types ? member.name THEN
            RAISE SQLSTATE 'MP400' USING MESSAGE = format('%s has the unknown field %s; it takes %s',
                what, to_json(left(member.name, 100)), (SELECT string_agg(name, ', ' ORDER BY name) FROM jsonb_object_keys(types) AS name));
        ELSIF member.name = ANY(seen) THEN
            RAISE SQLSTATE 'MP400' USING MESSAGE = format('field "%s" appears twice', member.name);
        ELSIF member.type NOT IN (types ->> member.name, 'null') THEN
            RAISE SQLSTATE 'MP400' USING MESSAGE = format('%s must be a JSON %s', member.name, types ->> member.name);
        END IF;
        seen := seen || member.name;
    END LOOP;
END $$;
-- +goose StatementEnd

-- The regular expression of address.IsInvisible.
CREATE FUNCTION invisible_character() RETURNS text LANGUAGE sql IMMUTABLE
RETURN '[\t-\r \u0085\u00a0\u00ad\u034f\u0600-\u0605\u061c\u06dd\u070f\u0890\u0891\u08e2\u115f\u1160\u1680\u17b4\u17b5\u180b-\u180f'
    '\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\u3164\ufe00-\ufe0f\ufeff\uffa0\ufff0-\ufffb\U000110bd\U000110cd'
    '\U00013430-\U0001343f\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0000-\U000e0fff]';

-- Writes data as contract.Fields does: the members in order, the last one of a repeated name, and each number as the
-- text of its spelling.
-- +goose StatementBegin
CREATE FUNCTION canonical_fields(data json) RETURNS text LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    CASE json_typeof(data)
    WHEN 'object' THEN
        RETURN '{' || array_to_string(ARRAY(
            SELECT DISTINCT ON (convert_to(m.key, 'UTF8')) to_json(m.key) || ':' || canonical_fields(m.value)
            FROM json_each(data) WITH ORDINALITY m ORDER BY convert_to(m.key, 'UTF8'), m.ordinality DESC), ',') || '}';
    WHEN 'array' THEN
        RETURN '[' || array_to_string(ARRAY(SELECT canonical_fields(item) FROM json_array_elements(data) AS item), ',') || ']';
    WHEN 'string', 'number' THEN
        RETURN to_json(data #>> '{}');
    ELSE
        RETURN data;
    END CASE;
END $$;
-- +goose StatementEnd

-- Writes a time in UTC as Go does, with up to nine decimals. It is NULL without a time.
-- +goose StatementBegin
CREATE FUNCTION canonical_time(field text, value text) RETURNS text LANGUAGE plpgsql STRICT AS $$
DECLARE
    parts text[] := regexp_match(value, '^(\d{4}-\d\d-\d\dT(?:[01]\d|2[0-3]):\d\d:[0-5]\d)(\.\d+)?(Z|[+-]\d\d:\d\d)$');
BEGIN
    PERFORM require_valid(parts IS NOT NULL, field || ' must be a time in RFC 3339, with a T and its zone, such as 2030-01-31T09:00:00Z');
    PERFORM require_valid(left(value, 4)::integer <= 2100, field || ' is later than the year 2100');
    RETURN to_char((parts[1] || parts[3])::timestamptz AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS')
        || rtrim(left(coalesce(parts[2], ''), 10), '.0') || 'Z';
END $$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION decode_attachment(content text) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
    RETURN decode(content, 'base64');
EXCEPTION WHEN invalid_parameter_value THEN
    RAISE SQLSTATE 'MP400' USING MESSAGE = 'an attachment''s content is not base64: ' || SQLERRM;
END $$;
-- +goose StatementEnd

-- Returns the files of one email: as prepared_request describes them, their bytes, and as its digest has them.
-- +goose StatementBegin
CREATE FUNCTION prepare_attachments(files json, files_before integer, OUT described jsonb, OUT contents bytea[], OUT digested text)
LANGUAGE plpgsql AS $$
DECLARE
    file    json;
    given   record;
    content bytea;
    size    integer := 0;
BEGIN
    PERFORM require_valid(json_array_length(files) <= 10, format('attachments has %s files, the limit is 10', json_array_length(files)));
    FOR file IN SELECT json_array_elements(files) LOOP
        PERFORM check_members(file, 'an attachment', '{"filename": "string", "content_type": "string", "content": "string", "content_id": "string"}');
        SELECT coalesce(f.filename, '') AS filename, coalesce(f.content_type, '') AS content_type, coalesce(f.content_id, '') AS content_id,
            decode_attachment(f.content) AS content
        INTO given FROM json_to_record(file) AS f(filename text, content_type text, content text, content_id text);
        content := given.content;
        size := size + octet_length(content);
        PERFORM require_valid(content <> '', format('attachments[%s].content is empty', coalesce(cardinality(contents), 0)));
        PERFORM require_valid(size <= 5 * 1024 * 1024, 'attachments have more than 5242880 bytes, which is the limit');
        contents := array_append(contents, content);
        described := coalesce(described, '[]') || jsonb_build_object(
            'filename', given.filename, 'content_type', given.content_type, 'content_id', given.content_id,
            'content', files_before + cardinality(contents));
        digested := concat_ws(',', digested, concat(
            '{"filename":', to_json(given.filename), ',"content_type":' || to_json(nullif(given.content_type, '')),
            ',"content":"', replace(encode(content, 'base64'), E'\n', ''), '"', ',"content_id":' || to_json(nullif(given.content_id, '')), '}'));
    END LOOP;
END $$;
-- +goose StatementEnd

-- The digest of a request is that of its JSON as Go writes it, with escapes for HTML and a line feed.
CREATE FUNCTION digest_of_json(request text) RETURNS bytea LANGUAGE sql STABLE
RETURN sha256(convert_to(
    regexp_replace(regexp_replace(
        replace(replace(replace(request, '<', '\u003c'), '>', '\u003e'), '&', '\u0026'),
        '\u2028', '\\u2028', 'g'), '\u2029', '\\u2029', 'g') || E'\n', 'UTF8'));

-- Returns one prepared_request, and the bytes of its files.
-- +goose StatementBegin
CREATE FUNCTION prepare_email(email json, files_before integer, OUT prepared jsonb, OUT contents bytea[]) LANGUAGE plpgsql AS $$
DECLARE
    given     record;
    recipient text;
    described jsonb;
    digested  text;
BEGIN
    PERFORM require_valid(octet_length(email::text) <= 8 * 1024 * 1024, 'the email must be JSON of at most 8388608 bytes');
    PERFORM check_members(email, 'the email', '{
        "key": "string", "to": "string", "name": "string", "reply_to": "string", "template": "string", "locale": "string", "data": "object",
        "urgent": "boolean", "send_after": "string", "expires_at": "string", "attachments": "array", "reference": "string"}');
    SELECT e.key, dedupe_key_of(e.key) AS dedupe_key, e."to", nullif(e.name, '') AS name, nullif(e.reply_to, '') AS reply_to, e.template,
        nullif(e.locale, '') AS locale, canonical_fields(e.data) AS data, e.urgent, canonical_time('send_after', e.send_after) AS send_after,
        canonical_time('expires_at', e.expires_at) AS expires_at, e.attachments, nullif(e.reference, '') AS reference
    INTO given FROM json_to_record(email) AS e(key text, "to" text, name text, reply_to text, template text, locale text, data json,
        urgent boolean, send_after text, expires_at text, attachments json, reference text);
    recipient := regexp_replace(given."to", format('^%1$s+|%1$s+$', invisible_character()), '', 'g');
    PERFORM check_short_text('to', recipient), check_short_text('template', given.template),
        check_short_text('locale', coalesce(given.locale, 'en')), check_short_text('reference', coalesce(given.reference, 'none')),
        require_valid(coalesce(octet_length(given.data), 0) <= 256 * 1024, 'data has more than 262144 bytes, which is the limit'),
        require_valid(coalesce(octet_length(given.name), 0) <= 4096, 'name has more than 4096 bytes, which is the limit'),
        require_valid(coalesce(octet_length(given.reply_to), 0) <= 4096, 'reply_to has more than 4096 bytes, which is the limit'),
        require_valid((given.expires_at::timestamptz > given.send_after::timestamptz) IS NOT FALSE, 'expires_at must be later than send_after');
    IF given.attachments IS NOT NULL THEN
        SELECT * INTO described, contents, digested FROM prepare_attachments(given.attachments, files_before);
    END IF;
    prepared := jsonb_build_object(
        'dedupe_key', given.dedupe_key,
        'digest', digest_of_json(concat(
            '{"key":', to_json(given.key), ',"to":', to_json(given."to"), ',"template":', to_json(given.template),
            ',"data":', coalesce(given.data, '{}'), ',"channel":"EMAIL"', ',"locale":' || to_json(given.locale),
            CASE WHEN given.urgent THEN ',"urgent":true' END, ',"send_after":' || to_json(given.send_after),
            ',"expires_at":' || to_json(given.expires_at), ',"attachments":[' || digested || ']', ',"generation":1',
            ',"name":' || to_json(given.name), ',"reply_to":' || to_json(given.reply_to), ',"reference":' || to_json(given.reference), '}')),
        'reference', given.reference,
        'type', CASE WHEN given.urgent THEN 'URGENT' ELSE 'TRANSACTIONAL' END,
        'channel', 'EMAIL',
        'recipient', recipient,
        'payload', concat(
            '{"template":', to_json(given.template), ',"data":' || given.data, ',"recipient":{', '"locale":' || to_json(given.locale), '}',
            ',"attachments":' || cardinality(contents), ',"name":' || to_json(given.name), ',"reply_to":' || to_json(given.reply_to), '}')::jsonb,
        'attachments', described,
        -- Postgres would round the nanoseconds.
        'send_after', regexp_replace(given.send_after, '(\.\d{6})\d+', '\1'),
        'expires_at', regexp_replace(given.expires_at, '(\.\d{6})\d+', '\1'),
        -- Only Go knows the canonical form of an international address.
        'address_hash', CASE WHEN recipient !~* '[^!-~]|xn--' THEN left(encode(sha256(convert_to(lower(recipient COLLATE "C"), 'UTF8')), 'hex'), 32) END);
END $$;
-- +goose StatementEnd

-- Returns the first two arguments of store_requests. Each fault of the input gets the code MP400.
-- +goose StatementBegin
CREATE FUNCTION prepare_emails(emails json, OUT prepared jsonb, OUT contents bytea[]) LANGUAGE plpgsql AS $$
DECLARE
    email    json;
    one      record;
    requests jsonb[] := '{}';
    content  bytea;
BEGIN
    PERFORM require_valid(octet_length(emails::text) <= 64 * 1024 * 1024, 'the emails must be a JSON array of at most 67108864 bytes');
    PERFORM require_valid(json_typeof(emails) = 'array', 'the emails must be a JSON array');
    contents := '{}';
    BEGIN
        FOR email IN SELECT json_array_elements(emails) LOOP
            one := prepare_email(email, cardinality(contents));
            requests := array_append(requests, one.prepared);
            FOREACH content IN ARRAY coalesce(one.contents, '{}') LOOP
                contents := array_append(contents, content);
            END LOOP;
        END LOOP;
    EXCEPTION WHEN SQLSTATE 'MP400' OR data_exception OR statement_too_complex THEN
        RAISE SQLSTATE 'MP400' USING MESSAGE = concat(
            CASE WHEN email IS NOT NULL AND json_array_length(emails) > 1 THEN format('email %s: ', cardinality(requests) + 1) END,
            CASE WHEN SQLSTATE = '22P05' THEN 'a text holds a character that the database cannot store, such as U+0000' ELSE SQLERRM END);
    END;
    prepared := to_jsonb(requests);
END $$;
-- +goose StatementEnd

-- +goose Down
DROP FUNCTION prepare_emails, prepare_email, digest_of_json, prepare_attachments, decode_attachment, canonical_time, canonical_fields,
    invisible_character, check_members, check_short_text, dedupe_key_of, require_valid;
