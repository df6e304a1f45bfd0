package trace

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
)

// ReferenceSQL returns the callers' keys of the newest requests with the reference $1, at most $3. It begins behind
// the request with the dedupe key $2, or at the start if there is none.
const ReferenceSQL = `-- reference
SELECT substr(r.dedupe_key, length('request:') + 1) FROM notification_requests r
WHERE r.reference = $1 AND (r.created_at, r.dedupe_key) < (
  coalesce((SELECT shown.created_at FROM notification_requests shown WHERE shown.dedupe_key = $2), 'infinity'), $2)
ORDER BY r.created_at DESC, r.dedupe_key DESC LIMIT $3`

// Referenced returns the callers' keys of the newest requests whose reference is the query's text, also after the
// retention. after is the dedupe key of the last one on the previous page, or "".
func (q Query) Referenced(ctx context.Context, db delivery.DB, after string, limit int) ([]string, error) {
	rows, _ := db.Query(ctx, ReferenceSQL, q.Text, after, limit) // CollectRows returns its error
	keys, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("search for the reference: %w", err)
	}
	return keys, nil
}
