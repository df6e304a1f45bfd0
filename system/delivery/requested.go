package delivery

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// sqlGetRequest reads the rows of the requests in $1, with their second sendings.
const sqlGetRequest = `-- get_request
SELECT ` + columns + ` FROM notifications n WHERE n.dedupe_key = ANY((SELECT sending_keys($1))::text[]) ORDER BY n.created_at`

const sqlRequestState = `-- request_state
SELECT request_state($1)`

const sqlGetDeleted = `-- get_deleted
SELECT dedupe_key, coalesce(status, ''), created_at, coalesce(ended_at, created_at), coalesce(resent_key, ''), resent_at
FROM notification_requests WHERE dedupe_key = ANY((SELECT $1::text[])::text[])`

// Requested is the state of a request.
type Requested struct {
	// Row has only its key, status and times if Deleted is set: its retention is over.
	Row     Row
	Deleted bool
	New     bool // this call made the row
	// Resends are its second sendings, the oldest first. Of the deleted ones, only the last that was SENT is known.
	Resends []Requested
	// State is that of [Requests.State], if [NewRequest.WantsState] has asked for it.
	State json.RawMessage
}

// State returns the JSON that tells the caller of a key what became of its request, or [ErrNoRow].
func (s Requests) State(ctx context.Context, key string) (json.RawMessage, error) {
	state, err := scalar[[]byte](ctx, s.db, sqlRequestState, contract.RequestKey(key))
	if err == nil && state == nil {
		err = ErrNoRow
	}
	if err != nil {
		return nil, fmt.Errorf("state of %s: %w", contract.RequestKey(key), err)
	}
	return state, nil
}

// Requested returns the state of a caller's key, or [ErrNoRow].
func (s Requests) Requested(ctx context.Context, key string) (Requested, error) {
	states, err := s.RequestedEach(ctx, []string{key})
	if err != nil {
		return Requested{}, err
	}
	state, found := states[contract.RequestKey(key)]
	if !found {
		return Requested{}, fmt.Errorf("read %s: %w", contract.RequestKey(key), ErrNoRow)
	}
	return state, nil
}

// RequestedEach returns the states of those callers' keys that are known, by [contract.RequestKey].
func (s Requests) RequestedEach(ctx context.Context, keys []string) (map[string]Requested, error) {
	keys = dedupeKeys(keys)
	states, err := s.requested(ctx, keys)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", firstOf(keys), err)
	}
	return states, nil
}

func dedupeKeys(callersKeys []string) []string {
	keys := make([]string, len(callersKeys))
	for i, key := range callersKeys {
		keys[i] = contract.RequestKey(key)
	}
	return keys
}

// neverAttempted reports that a row has never been in a state that allows a second sending.
func (r Row) neverAttempted() bool {
	return r.Token == 0 && (r.Status == Pending || r.Status == Cancelled)
}

func (s Requests) requested(ctx context.Context, keys []string) (map[string]Requested, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	rows, err := s.rows(ctx, sqlGetRequest, keys)
	if err != nil {
		return nil, err
	}
	states := make(map[string]Requested, len(keys))
	for _, row := range rows {
		key, isResend := requestOf(row.DedupeKey)
		state := states[key]
		if isResend {
			state.Resends = append(state.Resends, Requested{Row: row})
		} else {
			state.Row = row
		}
		states[key] = state
	}
	var incomplete []string
	for _, key := range keys {
		if !states[key].Row.neverAttempted() {
			incomplete = append(incomplete, key)
		}
	}
	if len(incomplete) == 0 {
		return states, nil
	}
	return states, s.addDeleted(ctx, states, incomplete)
}

// requestOf returns the key of the request that a row belongs to. It cuts at the last mark, because a caller's
// key may end with ":resend".
func requestOf(rowKey string) (key string, isResend bool) {
	mark := strings.LastIndex(rowKey, resendMark)
	if mark < 0 {
		return rowKey, false
	}
	return rowKey[:mark], true
}

// deletedRows is what retention has left of a request's rows. Status is empty while the first one exists.
type deletedRows struct {
	Key                string
	Status             Status
	CreatedAt, EndedAt time.Time
	ResentKey          string
	ResentAt           *time.Time
}

// addDeleted completes the states of keys, and removes those that are not known. It reads after the rows, so a row
// that is deleted meanwhile is not missed.
func (s Requests) addDeleted(ctx context.Context, states map[string]Requested, keys []string) error {
	all, err := collect(ctx, s.db, pgx.RowToStructByPos[deletedRows], sqlGetDeleted, keys)
	if err != nil {
		return err
	}
	for _, deleted := range all {
		state := states[deleted.Key]
		if state.Row.Status == "" {
			state.Row = Row{DedupeKey: deleted.Key, Status: deleted.Status, CreatedAt: deleted.CreatedAt, ChangedAt: deleted.EndedAt}
			state.Deleted = true
		}
		if deleted.ResentAt != nil {
			resent := Row{DedupeKey: deleted.ResentKey, Status: Sent, SentAt: deleted.ResentAt, ChangedAt: *deleted.ResentAt}
			state.Resends = append([]Requested{{Row: resent, Deleted: true}}, state.Resends...)
		}
		states[deleted.Key] = state
	}
	for _, key := range keys {
		if states[key].Row.Status == "" {
			delete(states, key)
		}
	}
	return nil
}
