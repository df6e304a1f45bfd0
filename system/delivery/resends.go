package delivery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// Resends gives an email that has ended another try: a replay of its row, or a copy in a new one.
type Resends struct {
	table
	maxAttempts int
}

// sqlForgetMail applies only to an email without a copy and without an unresolved attempt.
const sqlForgetMail = `-- forget_mail
DELETE FROM notification_mails m USING notifications n
WHERE m.notification_id = $1 AND n.id = $1 AND n.status = 'PENDING' AND n.unsettled = 0`

const resendMark = ":resend:"

// maxResends is [sendagain.MaxCopies] for SQL.
const maxResends = `50`

// resendKeys returns all keys that a send-again of a row's email can have. They are listed one by
// one to use the unique index: under a language's collation, a prefix search read the whole table.
// The next key follows the highest one, because retention deletes the oldest first.
func resendKeys(row string) string {
	return `ARRAY(SELECT ` + row + `.dedupe_key || ':resend:' || k FROM generate_series(1, ` + maxResends + `) AS k)`
}

// SendAgainRefused says why an email is not sent again.
type SendAgainRefused struct{ DedupeKey, Reason string }

func (e *SendAgainRefused) Error() string {
	return fmt.Sprintf("%s is not sent again: %s", e.DedupeKey, e.Reason)
}

var (
	// sqlSendAgainKey writes a request's key unchanged, so that a cancellation from an older snapshot, which cannot see
	// the copy, gets a serialization failure.
	sqlSendAgainKey = `-- send_again_key
UPDATE notification_requests SET cancelled_at = cancelled_at WHERE dedupe_key = $1`

	sqlSendAgainLock = `-- send_again_lock
SELECT ` + columns + ` FROM notifications n WHERE n.dedupe_key = $1 FOR UPDATE`

	// sqlSendAgainCheck judges a copy of the sending $2, whose first sending is $1. $3 says that it has a new address.
	sqlSendAgainCheck = `-- send_again_check
SELECT CASE
    WHEN $1 LIKE '%:resend:%' THEN 'it is a second sending itself, name the first'
    WHEN $1 LIKE '%:resend' THEN 'its key ends with ":resend", so a copy would count as that of another key: request it again under a new key'
    WHEN n.recipient = '' AND $1 <> $2 THEN 'the address of its last copy was erased or deleted: name one with --to'
    WHEN n.recipient = '' AND n.status IN ('SENT', 'EXPIRED', 'UNKNOWN') AND n.discarded_at IS NULL THEN 'its data was erased'
    WHEN ` + suppressed + ` THEN '` + SuppressedError + `'
    WHEN n.cancel_requested OR n.status = 'CANCELLED' OR ` + cancellation + ` = 'stored'
      THEN CASE WHEN n.booking_id = '' OR n.dedupe_key LIKE 'request:%' THEN 'it is cancelled' ELSE 'the booking is cancelled' END
    WHEN ` + cancellation + ` = 'held' THEN 'its cancellation is in progress or parked'
    WHEN n.recipient = '' AND (n.status = 'DEAD' OR n.discarded_at IS NOT NULL)
      THEN 'its content was deleted after the retention: request it again under a new key'
    WHEN n.status = 'DEAD' AND NOT $3 AND $1 <> $2 THEN 'its last copy is dead: replay ' || $2
    WHEN n.status = 'DEAD' AND NOT $3 THEN 'it is dead: replay it'
    WHEN original.status = 'PENDING' AND $3 THEN 'it is still on its way: to change its address, the application must replace it, or cancel it and request another'
    WHEN original.status IN ('PENDING', 'FAILED', 'SENDING') THEN 'it is still on its way'
    WHEN EXISTS (SELECT FROM notifications r WHERE r.dedupe_key = ANY(` + resendKeys("original") + `)
      AND r.status IN ('PENDING', 'FAILED', 'SENDING'))
      THEN 'a second sending is still on its way'
    WHEN EXISTS (SELECT FROM notifications r WHERE r.dedupe_key = original.dedupe_key || ':resend:' || ` + maxResends + `)
      THEN 'it was sent again ` + maxResends + ` times'
    ELSE '' END
FROM notifications original, notifications n WHERE original.dedupe_key = $1 AND n.dedupe_key = $2`

	// sqlSendAgain: absent → PENDING under the next key of the intent (OB-12). It copies the sending $5 for the
	// recipient $6. The payload of a ticket has its recipient too, and must not keep another one.
	sqlSendAgain = `-- send_again
INSERT INTO notifications AS n
  (id, dedupe_key, booking_id, campaign_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, unchecked)
SELECT $2, original.dedupe_key || ':resend:' || (1 + (SELECT coalesce(max(split_part(r.dedupe_key, ':resend:', 2)::int), 0)
    FROM notifications r WHERE r.dedupe_key = ANY(` + resendKeys("original") + `))),
  o.booking_id, o.campaign_id, 'resend:' || $2::uuid, o.type, o.channel, $6::text,
  CASE WHEN $4 THEN addressed.payload || '{"resend_note": true}'
    WHEN addressed.payload ? 'resend_note' THEN addressed.payload - 'resend_note'
    ELSE addressed.payload END,
  'PENDING', o.generation, $3, o.unchecked AND o.status <> 'SENT'
FROM notifications original, notifications o,
  LATERAL (SELECT CASE o.channel WHEN 'SMS' THEN 'phone' ELSE 'recipient' END AS name) field,
  LATERAL (SELECT CASE WHEN o.recipient <> $6 AND jsonb_typeof(o.payload -> field.name) = 'string'
    THEN o.payload || jsonb_build_object(field.name, $6::text) ELSE o.payload END AS payload) addressed
WHERE original.dedupe_key = $1 AND o.dedupe_key = $5
RETURNING ` + columns
)

// SendAgain makes a second email of the same intent, for a person who asked for
// it: a row of its own under the key "<key>:resend:<n>", so that no attempt of
// the first can be mistaken for it. It is refused ([SendAgainRefused]) for a
// cancelled booking, for a DEAD email (that one is replayed), and while the email
// or an earlier repetition of it is in progress.
//
// It must run in a transaction ([Store.On]): the lock on the first email's row has to be held until
// the new row is committed. A later cancellation of the booking also cancels the new email.
func (s Resends) SendAgain(ctx context.Context, key string) (Row, error) {
	return s.SendCopy(ctx, key, Copy{})
}

// HasResendNote reports whether the email must ask its reader to ignore it if the first one arrived.
func (r Row) HasResendNote() bool {
	var payload struct {
		Note bool `json:"resend_note"`
	}
	return strings.Contains(r.DedupeKey, resendMark) && json.Unmarshal(r.Payload, &payload) == nil && payload.Note
}

// lockFirstSending orders a send-again and a cancellation, which locks a request's key or a ticket's row.
// Either the send-again sees the cancellation, or the cancellation sees the new row.
func (s Resends) lockFirstSending(ctx context.Context, key string) ([]Row, error) {
	if _, err := s.db.Exec(ctx, sqlSendAgainKey, key); err != nil {
		return nil, err
	}
	return s.rows(ctx, sqlSendAgainLock, key)
}

// Copy says how a second email differs from the first.
type Copy struct {
	// To is a corrected address or number, which the caller has checked. A DEAD email can be copied to one, and
	// marketing cannot. Without it, the copy goes where the newest sending went.
	To string
	// Note is for a person who may have the first email: see [Row.HasResendNote].
	Note bool
}

// SendCopy is [Resends.SendAgain] with changes.
func (s Resends) SendCopy(ctx context.Context, key string, c Copy) (Row, error) {
	fail := func(err error) (Row, error) { return Row{}, fmt.Errorf("send %s again: %w", key, err) }
	if _, ok := s.db.(pgx.Tx); !ok {
		return fail(errors.New("not in a transaction"))
	}
	source, err := s.lockSource(ctx, key, c)
	if err != nil {
		return fail(err)
	}
	reason, err := s.whyNoCopy(ctx, key, source, c)
	if err != nil {
		return fail(err)
	}
	if reason != "" {
		return Row{}, &SendAgainRefused{DedupeKey: key, Reason: reason}
	}
	if source.Token == 0 && source.Status == Dead {
		if _, err := s.db.Exec(ctx, sqlMarkCopied, key); err != nil {
			return fail(err)
		}
	}
	made, err := s.rows(ctx, sqlSendAgain, key, uuid.NewV7(), s.maxAttempts, c.Note, source.DedupeKey, cmp.Or(c.To, source.Recipient))
	if err != nil {
		return fail(err)
	}
	if len(made) != 1 {
		return fail(fmt.Errorf("%d rows were made", len(made)))
	}
	return made[0], nil
}

// lockSource locks the first sending, and the one that the copy is made of. It returns the latter.
func (s Resends) lockSource(ctx context.Context, key string, c Copy) (Row, error) {
	found, err := s.lockFirstSending(ctx, key)
	if err != nil {
		return Row{}, err
	}
	if len(found) == 0 {
		return Row{}, ErrNoRow
	}
	sendings, err := Rows{table: s.table}.Sendings(ctx, key)
	if err != nil {
		return Row{}, err
	}
	if len(sendings) == 0 || sendings[0].DedupeKey != key { // sqlSendAgainCheck refuses such a key
		return found[0], nil
	}
	found, err = s.rows(ctx, sqlSendAgainLock, sourceOfCopy(sendings, c.To != "").DedupeKey)
	if err != nil {
		return Row{}, err
	}
	if len(found) == 0 {
		return Row{}, ErrNoRow
	}
	return found[0], nil
}

// whyNoCopy returns the reason for a refusal, or "".
func (s Resends) whyNoCopy(ctx context.Context, key string, source Row, c Copy) (string, error) {
	reason, err := scalar[string](ctx, s.db, sqlSendAgainCheck, key, source.DedupeKey, c.To != "")
	switch {
	case err != nil || reason != "":
		return reason, err
	case c.To != "":
		return s.whyNotTo(ctx, source, c.To)
	case source.DedupeKey == key:
		return "", nil
	}
	// An erasure leaves the address in a copy that is being sent.
	isErased, err := s.wasErased(ctx, source.Recipient)
	if isErased {
		return "its data was erased", nil
	}
	return "", err
}

// Replay gives a DEAD row extra more attempts (at least one). It is refused, with
// Applied false, for any other state and for a cancelled email: an email that was
// sent is never sent again by it (AC7).
func (s Resends) Replay(ctx context.Context, id uuid.UUID, extra int) (Outcome, error) {
	if extra < 1 {
		return Outcome{}, fmt.Errorf("replay %s: %d more attempts is below 1", id, extra)
	}
	out, found, err := s.transition(ctx, sqlReplay, id, extra)
	return s.orRefused(ctx, "replay", id, out, found, err)
}

// ForgetMail deletes the stored bytes of an email that was just replayed, so that its next attempt
// renders it again. Use it if the mail server rejected the content. It must run in the transaction
// of the replay ([Store.On]). A dead email has no unresolved attempt, so nobody has a copy of the
// old bytes; other emails keep theirs. The Message-ID stays the same, because it derives from the
// key.
func (s Resends) ForgetMail(ctx context.Context, id uuid.UUID) error {
	if _, ok := s.db.(pgx.Tx); !ok {
		return fmt.Errorf("forget the email of %s: not in a transaction", id)
	}
	if _, err := s.db.Exec(ctx, sqlForgetMail, id); err != nil {
		return fmt.Errorf("forget the email of %s: %w", id, err)
	}
	return nil
}
