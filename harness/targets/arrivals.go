package targets

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// arrivals finds the events that have not reached the mail service yet.
type arrivals struct {
	db *pgxpool.Pool // of the mail service

	mu   sync.Mutex
	seen map[string]bool // keys that the mail service is known to have
}

const (
	keysSQL   = `SELECT dedupe_key FROM notifications`
	parkedSQL = `SELECT body FROM parked_events WHERE octet_length(body) < 100000` // what the outbox holds is smaller
)

// notArrived says where each event is of which the mail service has no row.
func (a *arrivals) notArrived(ctx context.Context, events []event) (map[string]string, error) {
	pending := map[string]string{}
	var missing []event
	a.mu.Lock()
	for _, e := range events {
		switch {
		case !e.Published:
			pending[e.Key] = fmt.Sprintf("in the outbox, %d failed publishes %s", e.Attempts, e.LastError)
		case !a.seen[e.Key]:
			missing = append(missing, e)
		}
	}
	a.mu.Unlock()
	if len(missing) == 0 {
		return pending, nil
	}
	keys, err := query(ctx, a.db, "keys", keysSQL, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	parked, err := query(ctx, a.db, "parked events", parkedSQL, pgx.RowTo[[]byte])
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range keys {
		a.seen[k], a.seen[strings.TrimSuffix(k, smsSuffix)] = true, true
	}
	for _, body := range parked {
		var e bookingEvent
		if json.Unmarshal(body, &e) == nil { // what cannot be read is no event of the outbox
			a.seen[e.DedupeKey] = true
		}
	}
	for _, e := range missing {
		if !a.seen[e.Key] {
			pending[e.Key] = "published, not yet with the mail service"
		}
	}
	return pending, nil
}
