package delivery

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// sqlReopened takes a booking's generation from its tickets, or from what the retention has left of them.
// A request does not count, because its caller may be wrong.
const sqlReopened = `-- reopened
SELECT b.id, b.generation FROM (
  SELECT asked.id, greatest(
    (SELECT max(n.generation) FROM notifications n
      WHERE n.booking_id = asked.id AND n.booking_id <> '' AND NOT starts_with(n.dedupe_key, 'request:')),
    (SELECT r.generation FROM reopened_bookings r WHERE r.booking_id = asked.id)) AS generation
  FROM unnest((SELECT $1::text[])) AS asked(id) OFFSET 0
) b
WHERE b.generation > coalesce((SELECT c.generation FROM cancelled_bookings c WHERE c.booking_id = b.id), 1)`

// Reopened returns the latest generation of those bookings that were reopened, and not cancelled since.
func (s Requests) Reopened(ctx context.Context, bookings []string) (map[string]int, error) {
	if len(bookings) == 0 {
		return nil, nil
	}
	generations := map[string]int{}
	var booking string
	var generation int
	rows, _ := s.db.Query(ctx, sqlReopened, bookings) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&booking, &generation}, func() error {
		generations[booking] = generation
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the generation of booking %s: %w", firstOf(bookings), err)
	}
	return generations, nil
}
