package delivery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
)

// A request adds no transition: its row is made by insert, and stopped by cancel. Table
// notification_requests keeps its key beyond the row's retention. Whoever asks or cancels locks the
// key there first, so the two have an order, and an early cancellation wins.

const (
	// sqlTakeKey keeps the first digest of each key, which may follow an early cancellation. Only a row that
	// the statement has inserted has no xmax.
	sqlTakeKey = `-- take_key
INSERT INTO notification_requests AS r (dedupe_key, digest)
SELECT * FROM unnest((SELECT $1::text[]), (SELECT $2::bytea[])) ORDER BY 1
ON CONFLICT (dedupe_key) DO UPDATE SET digest = coalesce(r.digest, EXCLUDED.digest)
RETURNING r.dedupe_key, r.digest, r.xmax = 0`

	sqlFreeKey = `-- free_key
DELETE FROM notification_requests WHERE dedupe_key = ANY($1::text[])`

	// sqlNoteCancelKey remembers the cancelled keys themselves, in place of their holds.
	sqlNoteCancelKey = `-- note_cancel_key
WITH stored AS (DELETE FROM cancellation_holds WHERE subject = ANY((SELECT $1::text[])::text[]))
INSERT INTO notification_requests AS r (dedupe_key, cancelled_at)
SELECT key, ` + clock + ` FROM unnest((SELECT $1::text[])) AS key ORDER BY 1
ON CONFLICT (dedupe_key) DO UPDATE SET cancelled_at = coalesce(r.cancelled_at, EXCLUDED.cancelled_at)
RETURNING r.dedupe_key, r.digest, r.xmax = 0`
)

// lockedKey is a row of notification_requests that this transaction holds.
type lockedKey struct {
	Key    string
	Digest []byte
	New    bool
}

// ErrOtherRequest is returned for a key that was used for another request.
var ErrOtherRequest = errors.New("the key was used for another request")

// Request makes the row of a valid request, or finds what became of the same request before. An
// expired one is EXPIRED from the start.
//
// The row has a send_after, now at the earliest. So [Store.Scheduled] returns it until its message is
// confirmed, and the caller need not wait for the broker.
func (s *Store) Request(ctx context.Context, r contract.Request, now time.Time, expired bool) (out Requested, err error) {
	results, err := s.RequestEach(ctx, []NewRequest{{Request: r, Expired: expired}}, now)
	if err == nil && results[0].Conflict {
		err = fmt.Errorf("request %s: %w", contract.RequestKey(r.Key), ErrOtherRequest)
	}
	return results[0].State, err
}

// NewRequest is one request of [Store.RequestEach].
type NewRequest struct {
	Request contract.Request
	Expired bool
	// Scheduled is set if its send_after was ahead when it was made. Only a time that has passed since needs it.
	Scheduled bool
	// OccurredAt is [NewRow.OccurredAt].
	OccurredAt time.Time
}

// RequestResult is what became of a [NewRequest].
type RequestResult struct {
	State Requested
	// Conflict is set in place of State if the key was used for another request.
	Conflict bool
}

// RequestEach is [Store.Request] for requests with different keys, in a fixed number of statements. Only keys and
// bookings that stay locked add more.
//
// It always returns one result for each request. After an error, those that may not be stored are zero.
func (s *Store) RequestEach(ctx context.Context, all []NewRequest, now time.Time) ([]RequestResult, error) {
	keys := keysOfRequests(all)
	probe := lockProbe{sql: sqlLockedRequests, keys: keys}
	results, err := applyAroundLocks(ctx, s, all, probe, func(s *Store, some []NewRequest) (results []RequestResult, err error) {
		err = s.atomically(ctx, func(s *Store) error {
			results, err = s.storeRequests(ctx, some, now)
			return err
		})
		return results, err
	})
	if err != nil {
		return results, fmt.Errorf("request %s: %w", firstOf(keys), err)
	}
	return results, nil
}

func keysOfRequests(all []NewRequest) []string {
	keys := make([]string, len(all))
	for i, r := range all {
		keys[i] = contract.RequestKey(r.Request.Key)
	}
	return keys
}

func (s *Store) storeRequests(ctx context.Context, all []NewRequest, now time.Time) ([]RequestResult, error) {
	keys := keysOfRequests(all)
	digests := make([][]byte, len(all))
	positions := make(map[string]int, len(all))
	for i, r := range all {
		digest, err := r.Request.Digest()
		if err != nil {
			return nil, err
		}
		digests[i] = digest
		positions[keys[i]] = i
	}
	taken, err := collect(ctx, s.db, pgx.RowToStructByPos[lockedKey], sqlTakeKey, keys, digests)
	if err != nil {
		return nil, err
	}
	var fresh []NewRequest
	for _, key := range taken {
		if key.New {
			fresh = append(fresh, all[positions[key.Key]])
		}
	}
	occupied, err := s.insertRequests(ctx, fresh, now)
	if err != nil {
		return nil, err
	}
	states, err := s.requested(ctx, keys)
	if err != nil {
		return nil, err
	}
	results := make([]RequestResult, len(all))
	var late lateRequests
	for _, key := range taken {
		i := positions[key.Key]
		if !bytes.Equal(key.Digest, digests[i]) || slices.Contains(occupied, key.Key) {
			results[i].Conflict = true
			continue
		}
		state, found := states[key.Key]
		if !found {
			return nil, ErrNoRow
		}
		state.New = key.New
		results[i].State = state
		if r := all[i].Request; !state.Deleted {
			late.add(state.Row, NewRow{
				Type: r.Type(), Channel: r.Type().Channel(), Recipient: address.Trim(r.To), Stale: all[i].Expired, OccurredAt: all[i].OccurredAt,
			})
		}
	}
	return results, s.noteLateRequests(ctx, late)
}

// insertRequests makes the rows of keys that were just taken. It frees and returns those keys that a booking's
// event has occupied, as an earlier release allowed.
func (s *Store) insertRequests(ctx context.Context, all []NewRequest, now time.Time) (occupied []string, err error) {
	rows := make([]NewRow, len(all))
	for i, one := range all {
		r := one.Request
		payload, err := json.Marshal(r.Payload())
		if err != nil {
			return nil, err
		}
		key := contract.RequestKey(r.Key)
		isAhead := r.SendAfter != nil && r.SendAfter.After(now)
		rows[i] = NewRow{
			DedupeKey: key, EventID: key, BookingID: r.BookingID, Generation: max(r.Generation, 1),
			Type: r.Type(), Channel: r.Type().Channel(), Recipient: address.Trim(r.To), Payload: payload,
			SendAfter: later(&now, r.SendAfter), ExpiresAt: r.ExpiresAt, Stale: one.Expired,
			Scheduled: one.Scheduled || isAhead, OccurredAt: one.OccurredAt,
		}
	}
	made, err := s.insertUnlessCancelled(ctx, rows)
	if err != nil {
		return nil, err
	}
	var inserted []contract.Request
	for i, row := range made {
		switch {
		case !row.New:
			occupied = append(occupied, rows[i].DedupeKey)
		case row.Status != Cancelled: // nobody will need the attachments, and their recipient may be erased
			inserted = append(inserted, all[i].Request)
		}
	}
	if len(occupied) > 0 {
		if _, err := s.db.Exec(ctx, sqlFreeKey, occupied); err != nil {
			return nil, err
		}
	}
	return occupied, s.storeAttachments(ctx, inserted)
}

// CancelRequested stops the request of a caller's key, and its second sendings. A key that is not
// known gets a tombstone. It may be repeated.
func (s *Store) CancelRequested(ctx context.Context, key string) (out Requested, err error) {
	states, err := s.CancelRequestedEach(ctx, []string{key})
	return states[0], err
}

// CancelRequestedEach is [Store.CancelRequested] for different keys, in a fixed number of statements. Only keys and
// rows that stay locked add more.
//
// It always returns one state for each key. After an error, those that may not be cancelled are zero.
func (s *Store) CancelRequestedEach(ctx context.Context, keys []string) ([]Requested, error) {
	keys = dedupeKeys(keys)
	probe := lockProbe{sql: sqlLockedCancellations, keys: keys}
	states, err := applyAroundLocks(ctx, s, keys, probe, func(s *Store, some []string) (states []Requested, err error) {
		err = s.atomically(ctx, func(s *Store) error {
			states, err = s.cancelRequests(ctx, some)
			return err
		})
		return states, err
	})
	if err != nil {
		return states, fmt.Errorf("cancel %s: %w", firstOf(keys), err)
	}
	return states, nil
}

// cancelRequests stores the cancellations under the locks of their keys, and then cancels their rows.
func (s *Store) cancelRequests(ctx context.Context, keys []string) ([]Requested, error) {
	byKey, err := s.noteCancelled(ctx, keys)
	if err != nil {
		return nil, err
	}
	states := make([]Requested, len(keys))
	var sendings []*Row
	for i, key := range keys {
		state, found := byKey[key]
		if !found {
			return nil, ErrNoRow
		}
		states[i] = state
		if !state.Deleted {
			sendings = append(sendings, &states[i].Row)
		}
		for j := range state.Resends {
			sendings = append(sendings, &state.Resends[j].Row)
		}
	}
	// Finished rows must not be locked: the retention of an earlier release locks them first, and then waits for their key.
	sendings = slices.DeleteFunc(sendings, (*Row).needsNoCancellation)
	rows := make([]Row, len(sendings))
	for i, row := range sendings {
		rows[i] = *row
	}
	cancelled, err := s.cancelRows(ctx, rows)
	for i, c := range cancelled {
		*sendings[i] = c.Row
	}
	return states, err
}

func (r *Row) needsNoCancellation() bool {
	switch r.Status {
	case Sent, Cancelled, Expired:
		return true
	case Sending, Unknown:
		return r.CancelAsked
	default:
		return false
	}
}

// noteCancelled returns the states before the cancellations. That of a new key is the tombstone that it needs.
func (s *Store) noteCancelled(ctx context.Context, keys []string) (map[string]Requested, error) {
	noted, err := collect(ctx, s.db, pgx.RowToStructByPos[lockedKey], sqlNoteCancelKey, keys)
	if err != nil {
		return nil, err
	}
	states := make(map[string]Requested, len(keys))
	var known []string
	for _, key := range noted {
		if key.New {
			states[key.Key] = Requested{Row: Row{DedupeKey: key.Key, Type: contract.Transactional, Generation: 1}}
		} else {
			known = append(known, key.Key)
		}
	}
	if len(known) == 0 {
		return states, nil
	}
	stored, err := s.requested(ctx, known)
	maps.Copy(states, stored)
	return states, err
}
