package delivery

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// Erasures removes a person's data from the rows, and notes that it must not come back (erasures.go).
type Erasures struct{ table }

// sqlRecipients reads the table in pages. An index of the recipients would slow every transition down
// for a rare command, and would not know the spellings of an address.
const sqlRecipients = `-- recipients
SELECT n.id, n.dedupe_key, n.recipient FROM notifications n WHERE n.id > $1 ORDER BY n.id LIMIT $2`

// sqlEraseCancel is cancel for the rows of one person.
const sqlEraseCancel = `-- erase_cancel
UPDATE notifications n SET ` + setUnwanted + `
WHERE n.id = ANY($1::uuid[]) AND coalesce(` + cancellable + `, false)
RETURNING ` + columns

// sqlErase empties the rows that nobody will send any more. Key and state stay, so that the same
// request makes no second message.
const sqlErase = `-- erase
WITH erased AS (
  UPDATE notifications n SET recipient = '', payload = '{}',
    late_request = CASE WHEN n.event_id IS NULL THEN coalesce(n.late_request, '` + string(ErasedFirst) + `') END,
    last_error = CASE WHEN n.last_error = '` + SuppressedError + `' THEN n.last_error END
  WHERE n.id = ANY($1::uuid[])
    AND coalesce(n.status IN ('SENT', 'CANCELLED', 'EXPIRED') OR n.status = 'UNKNOWN' AND n.cancel_requested, false)
  RETURNING n.id, n.dedupe_key
), mails AS (
  DELETE FROM notification_mails m WHERE m.notification_id = ANY(ARRAY(SELECT id FROM erased))
)
SELECT coalesce(array_agg(dedupe_key), '{}') FROM erased`

// sqlEraseFiles deletes the files of the sendings $1, unless another sending of their request still has a recipient. It
// locks that one: if both were erased at once, each would leave the files to the other.
var sqlEraseFiles = `-- erase_files
DELETE FROM notification_attachments a
WHERE a.dedupe_key = ANY(ARRAY(SELECT split_part(k, ':resend:', 1) FROM unnest($1::text[]) AS k)) AND NOT EXISTS (
  SELECT FROM notifications n WHERE n.dedupe_key = ANY(a.dedupe_key || ` + resendKeys("a") + `) AND n.recipient <> '' FOR SHARE)`

// Addressed says whom a row is for.
type Addressed struct {
	ID        uuid.UUID
	DedupeKey string
	Recipient string
}

// Recipients lists up to limit rows in the order of their ids, after the one given.
func (s Erasures) Recipients(ctx context.Context, after uuid.UUID, limit int) ([]Addressed, error) {
	res, err := s.db.Query(ctx, sqlRecipients, after, limit)
	if err != nil {
		return nil, fmt.Errorf("read recipients: %w", err)
	}
	page, err := pgx.CollectRows(res, pgx.RowToStructByPos[Addressed])
	if err != nil {
		return nil, fmt.Errorf("read recipients: %w", err)
	}
	return page, nil
}

// Erase cancels the rows that are not finished, and removes the recipient, the data, the bytes and the
// attachments of all but those that are being sent. Attachments stay while a sending to another address
// needs them. It must run in a transaction ([Store.On]).
func (s Erasures) Erase(ctx context.Context, ids []uuid.UUID) (cancelled, erased int, err error) {
	if _, ok := s.db.(pgx.Tx); !ok {
		return 0, 0, errors.New("erase: not in a transaction")
	}
	stopped, err := s.rows(ctx, sqlEraseCancel, ids)
	var keys []string
	if err == nil {
		keys, err = scalar[[]string](ctx, s.db, sqlErase, ids)
	}
	if err == nil {
		_, err = s.db.Exec(ctx, sqlEraseFiles, keys)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("erase %d rows: %w", len(ids), err)
	}
	return len(stopped), len(keys), nil
}
