package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// Requests stores, reads (requested.go), checks (unchecked.go) and cancels the emails that any service asks for by key.
type Requests struct {
	table
	maxAttempts int
}

func (s Requests) on(tx table) Requests {
	s.table = tx
	return s
}

// A request adds no transition: its row is made by insert, and stopped by cancel. Both are in SQL functions (migration
// 00049), which applications also call in their own transactions. Table notification_requests keeps a request's key
// beyond the row's retention. Whoever asks or cancels locks the key there first, so an early cancellation wins.

const (
	// sqlStoreRequests has the columns of a row only for a new one.
	sqlStoreRequests = `-- store_requests
SELECT r.request, r.outcome, CASE WHEN $4 THEN request_state(r.request) END AS state, ` + columns + `
FROM store_requests($1, $2, $3) r, LATERAL (SELECT (r.made).*) n`

	sqlCancelRequests = `-- cancel_requests
SELECT ` + columns + ` FROM cancel_requests($1, $2, $3) n`

	sqlIsMistakenKey = `-- is_mistaken_key
SELECT is_mistaken_key($1)`
)

// ErrOtherRequest is returned for a key that was used for another request.
var ErrOtherRequest = errors.New("the key was used for another request")

// Request makes the row of a valid request, or finds what became of the same request before. An
// expired one is EXPIRED from the start.
//
// The row has a send_after, now at the earliest. So [Sweeps.Scheduled] returns it until its message is
// confirmed, and the caller need not wait for the broker.
func (s Requests) Request(ctx context.Context, r contract.Request, expired bool) (out Requested, err error) {
	results, err := s.RequestEach(ctx, []NewRequest{{Request: r, Expired: expired}})
	if err == nil && results[0].Conflict {
		err = fmt.Errorf("request %s: %w", contract.RequestKey(r.Key), ErrOtherRequest)
	}
	return results[0].State, err
}

// RequestResult is what became of a [NewRequest].
type RequestResult struct {
	State Requested
	// Conflict is set in place of State if the key was used for another request.
	Conflict bool
}

// RequestEach is [Requests.Request] for requests with different keys. New ones take one statement. Only keys and
// bookings that stay locked add more than a fixed number.
//
// It always returns one result for each request. After an error, those that may not be stored are zero.
func (s Requests) RequestEach(ctx context.Context, all []NewRequest) ([]RequestResult, error) {
	keys := keysOfRequests(all)
	probe := lockProbe{sql: sqlLockedRequests, keys: keys}
	results, err := applyAroundLocks(ctx, s.table, all, probe, func(tx table, some []NewRequest) ([]RequestResult, error) {
		return s.on(tx).storeRequests(ctx, some)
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

func (s Requests) storeRequests(ctx context.Context, all []NewRequest) ([]RequestResult, error) {
	prepared, err := Prepare(all)
	if err != nil {
		return nil, err
	}
	answers, err := collect(ctx, s.db, scanStoredRequest, s.statement(sqlStoreRequests),
		prepared.JSON, prepared.Contents, s.maxAttempts, all[0].WantsState)
	if err != nil {
		return nil, err
	}
	byKey := make(map[string]storedRequest, len(answers))
	var repeats []string
	for _, answer := range answers {
		byKey[answer.key] = answer
		if !answer.isNew() && !answer.isConflict() {
			repeats = append(repeats, answer.key)
		}
	}
	known, err := s.requested(ctx, repeats)
	if err != nil {
		return nil, err
	}
	results := make([]RequestResult, len(all))
	for i, key := range keysOfRequests(all) {
		answer := byKey[key]
		state, isKnown := known[key]
		switch {
		case answer.isConflict():
			results[i].Conflict = true
		case answer.isNew():
			results[i].State = Requested{Row: answer.row, New: true, State: answer.state}
		case isKnown:
			state.State = answer.state
			results[i].State = state
		default:
			return nil, ErrNoRow
		}
	}
	return results, nil
}

// storedRequest is a row of sqlStoreRequests.
type storedRequest struct {
	key, outcome string
	state        json.RawMessage
	row          Row
}

func (r storedRequest) isNew() bool      { return r.outcome == "requested" }
func (r storedRequest) isConflict() bool { return r.outcome == "conflict" }

func scanStoredRequest(found pgx.CollectableRow) (r storedRequest, err error) {
	dest := []any{&r.key, &r.outcome, (*[]byte)(&r.state)}
	if hasRow := found.RawValues()[len(dest)] != nil; hasRow {
		dest = append(dest, r.row.dest()...)
	}
	err = scanLeading(found, dest)
	return r, err
}

// IsMistakenKey reports that a caller's key is not known, and is the dedupe key of another request.
func (s Requests) IsMistakenKey(ctx context.Context, key string) (bool, error) {
	if !contract.IsRequestKey(key) {
		return false, nil
	}
	return scalar[bool](ctx, s.db, sqlIsMistakenKey, key)
}

// CancelRequested stops the request of a caller's key, and its second sendings. A key that is not
// known gets a tombstone. It may be repeated.
func (s Requests) CancelRequested(ctx context.Context, key string) (out Requested, err error) {
	states, err := s.CancelRequestedEach(ctx, []string{key})
	return states[0], err
}

// CancelRequestedEach is [Requests.CancelRequested] for different keys, in a fixed number of statements. Only keys and
// rows that stay locked add more.
//
// It always returns one state for each key. After an error, those that may not be cancelled are zero.
func (s Requests) CancelRequestedEach(ctx context.Context, keys []string) ([]Requested, error) {
	keys = dedupeKeys(keys)
	probe := lockProbe{sql: sqlLockedCancellations, keys: keys}
	states, err := applyAroundLocks(ctx, s.table, keys, probe, func(tx table, some []string) ([]Requested, error) {
		return s.on(tx).cancelRequests(ctx, some)
	})
	if err != nil {
		return states, fmt.Errorf("cancel %s: %w", firstOf(keys), err)
	}
	return states, nil
}

func (s Requests) cancelRequests(ctx context.Context, keys []string) ([]Requested, error) {
	tombstones := make([]uuid.UUID, len(keys))
	for i := range tombstones {
		tombstones[i] = uuid.NewV7()
	}
	if _, err := s.db.Exec(ctx, s.statement(sqlCancelRequests), keys, binary(tombstones), s.maxAttempts); err != nil {
		return nil, err
	}
	byKey, err := s.requested(ctx, keys)
	if err != nil {
		return nil, err
	}
	states := make([]Requested, len(keys))
	for i, key := range keys {
		state, found := byKey[key]
		if !found {
			return nil, ErrNoRow
		}
		states[i] = state
	}
	return states, nil
}
