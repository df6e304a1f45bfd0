package monolith

import (
	"context"
	"fmt"

	"mailproof/system/monolith/polling"
)

// reserveSQL stores a [polling.Reservation] for the process $1. It waits for no other process. So two of them may
// reserve the same row at the same moment, and the one that renews first then gives it up.
//
// The LIMIT makes Postgres find each email by its id, however small the table was when it made the plan.
const reserveSQL = `-- reserve
WITH reserved AS (
  SELECT unnest(r.ids) AS id FROM email_reservations r
  WHERE r.process <> $1 AND r.expires_at > now() AND EXISTS (SELECT FROM pg_stat_get_activity(r.backend_pid))
), asked AS (
  SELECT id, position FROM unnest((SELECT $2::uuid[])) WITH ORDINALITY AS u(id, position)
), free AS (
  SELECT asked.id, row_number() OVER (PARTITION BY n.type ORDER BY asked.position) AS number
  FROM asked, LATERAL (
    SELECT type, status, next_attempt_at, locked_until, expires_at FROM notifications WHERE id = asked.id LIMIT 1
  ) n
  WHERE asked.id NOT IN (TABLE reserved)
    AND n.status IN ('PENDING', 'FAILED', 'SENDING')
    AND coalesce(n.locked_until, n.next_attempt_at, '-infinity') <= now()
    AND coalesce(n.expires_at, 'infinity') > now()
), stored AS (
  INSERT INTO email_reservations (process, backend_pid, expires_at, ids)
  SELECT $1, pg_backend_pid(), now() + $4::interval, ARRAY(SELECT id FROM free WHERE number <= $3)
  WHERE $3 > 0
  ON CONFLICT (process) DO UPDATE SET backend_pid = EXCLUDED.backend_pid, expires_at = EXCLUDED.expires_at, ids = EXCLUDED.ids
)
SELECT ARRAY(TABLE reserved), ARRAY(SELECT id FROM asked EXCEPT SELECT id FROM free)`

// deleteReservationsSQL runs at each start, so that the table does not grow with the restarts.
const deleteReservationsSQL = `
DELETE FROM email_reservations
WHERE process IN (SELECT process FROM email_reservations WHERE expires_at < now() FOR UPDATE SKIP LOCKED)`

func (s *Service) reserve(ctx context.Context, r polling.Reservation) (c polling.Conflicts, err error) {
	window := make([][16]byte, len(r.Window)) // pgx would encode a UUID by way of its text
	for i, id := range r.Window {
		window[i] = id
	}
	if err := s.pool.QueryRow(ctx, reserveSQL, s.process, window, r.Limit, r.TTL).Scan(&c.Reserved, &c.Stale); err != nil {
		return polling.Conflicts{}, fmt.Errorf("reserve %d emails: %w", r.Limit, err)
	}
	return c, nil
}
