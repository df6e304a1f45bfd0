package delivery

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// A request adds no transition: its row is made by insert, and stopped by cancel. Table
// notification_requests keeps its key beyond the row's retention. Whoever asks or cancels locks the
// key there first, so the two have an order, and an early cancellation wins.

const (
	sqlTakeKey = `-- take_key
INSERT INTO notification_requests (dedupe_key, digest) VALUES ($1, $2) ON CONFLICT DO NOTHING`

	// sqlCompareKey keeps the first request that follows an early cancellation.
	sqlCompareKey = `-- compare_key
UPDATE notification_requests SET digest = coalesce(digest, $2) WHERE dedupe_key = $1 RETURNING digest`

	// sqlNoteCancelKey remembers the cancelled key itself, in place of its holds.
	sqlNoteCancelKey = `-- note_cancel_key
WITH stored AS (DELETE FROM cancellation_holds WHERE subject = $1)
UPDATE notification_requests SET cancelled_at = coalesce(cancelled_at, ` + clock + `) WHERE dedupe_key = $1`

	sqlGetDeleted = `-- get_deleted
SELECT coalesce(status, ''), created_at, coalesce(ended_at, created_at), coalesce(resent_key, ''), resent_at
FROM notification_requests WHERE dedupe_key = $1`

	sqlStoreAttachment = `-- store_attachment
INSERT INTO notification_attachments (dedupe_key, position, filename, content_type, content, content_id) VALUES ($1, $2, $3, $4, $5, $6)`

	sqlAttachments = `-- attachments
SELECT filename, content_type, content, content_id FROM notification_attachments WHERE dedupe_key = $1 ORDER BY position`
)

// sqlGetRequest reads the row of a request, and then its second sendings.
var sqlGetRequest = `-- get_request
SELECT ` + columns + ` FROM (SELECT $1::text AS dedupe_key) o, notifications n
WHERE n.dedupe_key = ANY(o.dedupe_key || ` + resendKeys("o") + `)
ORDER BY n.dedupe_key <> $1, n.created_at`

// sqlUnfinished finds the rows of a request that a cancellation can stop: its own, and second sendings.
var sqlUnfinished = `-- unfinished
SELECT ` + columns + ` FROM (SELECT $1::text AS dedupe_key) o, notifications n
WHERE n.dedupe_key = ANY(o.dedupe_key || ` + resendKeys("o") + `) AND coalesce(` + cancellable + `, false)
ORDER BY n.id`

// ErrOtherRequest is returned for a key that was used for another request.
var ErrOtherRequest = errors.New("the key was used for another request")

// Requested is the state of a request.
type Requested struct {
	// Row has only its key, status and times if Deleted is set: its retention is over.
	Row     Row
	Deleted bool
	New     bool // this call made the row
	// Resends are its second sendings, the oldest first. Of the deleted ones, only the last that was SENT is known.
	Resends []Requested
}

// Request makes the row of a valid request, or finds what became of the same request before. An
// expired one is EXPIRED from the start.
//
// The row has a send_after, now at the earliest. So [Store.Scheduled] returns it until its message is
// confirmed, and the caller need not wait for the broker.
func (s *Store) Request(ctx context.Context, r contract.Request, now time.Time, expired bool) (out Requested, err error) {
	key := contract.RequestKey(r.Key)
	digest, err := r.Digest()
	if err != nil {
		return out, fmt.Errorf("request %s: %w", key, err)
	}
	err = s.atomically(ctx, func(s *Store) error {
		taken, err := s.db.Exec(ctx, sqlTakeKey, key, digest)
		if err != nil {
			return err
		}
		isNew := taken.RowsAffected() == 1
		if isNew {
			err = s.insertRequest(ctx, r, now, expired)
		} else {
			err = s.compareKey(ctx, key, digest)
		}
		if err == nil {
			out, err = s.requested(ctx, key)
			out.New = isNew
		}
		return err
	})
	if err != nil {
		return Requested{}, fmt.Errorf("request %s: %w", key, err)
	}
	return out, nil
}

func (s *Store) compareKey(ctx context.Context, key string, digest []byte) error {
	res, _ := s.db.Query(ctx, sqlCompareKey, key, digest) // CollectExactlyOneRow returns its error
	first, err := pgx.CollectExactlyOneRow(res, pgx.RowTo[[]byte])
	if err == nil && !bytes.Equal(first, digest) {
		return ErrOtherRequest
	}
	return err
}

func (s *Store) insertRequest(ctx context.Context, r contract.Request, now time.Time, expired bool) error {
	payload, err := json.Marshal(r.Payload())
	if err != nil {
		return err
	}
	key := contract.RequestKey(r.Key)
	made, err := s.insertUnlessCancelled(ctx, []NewRow{{
		DedupeKey: key, EventID: key, BookingID: r.BookingID, Generation: max(r.Generation, 1),
		Type: r.Type(), Channel: r.Type().Channel(), Recipient: r.To, Payload: payload,
		SendAfter: later(&now, r.SendAfter), ExpiresAt: r.ExpiresAt, Stale: expired,
	}})
	if err != nil {
		return err
	}
	if !made[0].New { // by an event that an earlier release accepted
		return ErrOtherRequest
	}
	for i, a := range r.Attachments {
		if _, err := s.db.Exec(ctx, sqlStoreAttachment, key, i, a.Filename, a.ContentType, a.Content, a.ContentID); err != nil {
			return err
		}
	}
	return nil
}

// Requested returns the state of a caller's key, or [ErrNoRow].
func (s *Store) Requested(ctx context.Context, key string) (Requested, error) {
	out, err := s.requested(ctx, contract.RequestKey(key))
	if err != nil {
		return out, fmt.Errorf("read %s: %w", contract.RequestKey(key), err)
	}
	return out, nil
}

func (s *Store) requested(ctx context.Context, key string) (Requested, error) {
	rows, err := s.rows(ctx, sqlGetRequest, key)
	if err != nil {
		return Requested{}, err
	}
	out := Requested{Row: Row{DedupeKey: key}, Deleted: true}
	for _, r := range rows {
		if r.DedupeKey == key {
			out.Row, out.Deleted = r, false
		} else {
			out.Resends = append(out.Resends, Requested{Row: r})
		}
	}
	if neverAttempted := out.Row.Status == Pending && out.Row.Token == 0; neverAttempted { // so it was not sent again
		return out, nil
	}
	return s.withDeleted(ctx, out)
}

// withDeleted adds what retention has left of a request's rows. It reads after them, so a row that is
// deleted meanwhile is not missed.
func (s *Store) withDeleted(ctx context.Context, out Requested) (Requested, error) {
	first, resent := Row{DedupeKey: out.Row.DedupeKey}, Row{Status: Sent}
	res, _ := s.db.Query(ctx, sqlGetDeleted, first.DedupeKey) // ForEachRow returns its error
	columns := []any{&first.Status, &first.CreatedAt, &first.ChangedAt, &resent.DedupeKey, &resent.SentAt}
	if _, err := pgx.ForEachRow(res, columns, func() error { return nil }); err != nil {
		return Requested{}, err
	}
	if out.Deleted {
		if first.Status == "" {
			return Requested{}, ErrNoRow
		}
		out.Row = first
	}
	if resent.SentAt != nil {
		resent.ChangedAt = *resent.SentAt
		out.Resends = append([]Requested{{Row: resent, Deleted: true}}, out.Resends...)
	}
	return out, nil
}

// CancelRequested stops the request of a caller's key, and its second sendings. A key that is not
// known gets a tombstone. It may be repeated.
func (s *Store) CancelRequested(ctx context.Context, key string) (out Requested, err error) {
	key = contract.RequestKey(key)
	err = s.atomically(ctx, func(s *Store) error {
		rows, err := s.toCancel(ctx, key)
		for _, r := range rows {
			if err == nil {
				_, err = s.cancelKey(ctx, cancelOfRow(r))
			}
		}
		if err == nil {
			out, err = s.requested(ctx, key)
		}
		return err
	})
	if err != nil {
		return Requested{}, fmt.Errorf("cancel %s: %w", key, err)
	}
	return out, nil
}

// toCancel stores the cancellation under the key's lock, and returns the rows to cancel. Finished ones are left out, because
// retention locks them first and their key second.
func (s *Store) toCancel(ctx context.Context, key string) ([]Row, error) {
	taken, err := s.db.Exec(ctx, sqlTakeKey, key, nil)
	if err != nil {
		return nil, err
	}
	if _, err := s.db.Exec(ctx, sqlNoteCancelKey, key); err != nil {
		return nil, err
	}
	if taken.RowsAffected() == 1 {
		return []Row{{DedupeKey: key, Type: contract.Transactional}}, nil
	}
	return s.rows(ctx, sqlUnfinished, key)
}

func cancelOfRow(r Row) CancelRequest {
	return CancelRequest{BookingID: r.BookingID, DedupeKey: r.DedupeKey, Generation: cmp.Or(r.Generation, 1), Type: r.Type, Channel: r.Channel}
}

// Attachments returns the files of a row: none, unless it is that of a request.
func (s *Store) Attachments(ctx context.Context, r Row) ([]contract.Attachment, error) {
	var p contract.RequestPayload
	if !contract.IsRequestKey(r.DedupeKey) || json.Unmarshal(r.Payload, &p) != nil || p.Attachments == 0 {
		return nil, nil // a payload that cannot be read fails where it is rendered
	}
	key, _, _ := strings.Cut(r.DedupeKey, ":resend:")
	res, _ := s.db.Query(ctx, sqlAttachments, key) // CollectRows returns its error
	files, err := pgx.CollectRows(res, pgx.RowToStructByPos[contract.Attachment])
	if err != nil {
		return nil, fmt.Errorf("attachments of %s: %w", r.DedupeKey, err)
	}
	return files, nil
}

// atomically runs do in a transaction; inside the caller's, in a savepoint.
func (s *Store) atomically(ctx context.Context, do func(*Store) error) error {
	db, ok := s.db.(interface {
		Begin(context.Context) (pgx.Tx, error)
	})
	if !ok {
		return do(s)
	}
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error { return do(s.On(tx)) })
}
