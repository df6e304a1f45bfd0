package budget

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// Store keeps what the processes share.
type Store interface {
	// Swap stores data under key if the row still has this version; a missing row has version 0. With
	// nil data it only reads. If it does not store, it returns the row as it is.
	Swap(ctx context.Context, key string, version int64, data []byte) (row Row, swapped bool, err error)
}

// Row is a stored value.
type Row struct {
	Version int64
	Data    []byte
	Now     time.Duration // the store's clock, since 1970
}

// Postgres is the table provider_budgets, which the migrations of package delivery make.
type Postgres struct{ Pool *pgxpool.Pool }

// sqlSwap does not wait for the disk: a crash of Postgres forgets a moment's requests. If another
// process commits during the statement, the row is returned as it was before, and the caller's next
// swap fails too.
//
// While a snapshot is open, as during pg_dump, Postgres keeps every version of the row, and a search for its key reads
// all versions. The index orders the versions by their position in the table, so a backward scan usually meets the
// current version first. With "account = $1" the planner would drop that order. Only an update that moves the row to
// another page still reads all versions, to check the primary key.
const sqlSwap = `-- budget_swap
WITH found AS MATERIALIZED (
  SELECT * FROM (SELECT ctid, account, version, state FROM provider_budgets WHERE account <= $1 ORDER BY account DESC LIMIT 1) nearest
  WHERE account = $1
), wanted AS (
  SELECT $2::bigint + 1 AS version, $3::text::json AS state
  WHERE $3::text IS NOT NULL AND set_config('synchronous_commit', 'off', true) = 'off'
), updated AS (
  UPDATE provider_budgets b SET version = wanted.version, state = wanted.state FROM wanted
  WHERE b.ctid = (SELECT ctid FROM found) AND b.version = $2
  RETURNING b.version
), inserted AS (
  INSERT INTO provider_budgets (account, version, state)
  SELECT $1, version, state FROM wanted WHERE NOT EXISTS (TABLE found)
  ON CONFLICT (account) DO NOTHING
  RETURNING version
)
SELECT coalesce(stored.version, found.version, 0), CASE WHEN stored.version IS NULL AND found.version <> $2 THEN found.state::text END,
  stored.version IS NOT NULL, clock_timestamp()
FROM (SELECT) one LEFT JOIN (TABLE updated UNION ALL TABLE inserted) stored ON true LEFT JOIN found ON true`

func (p Postgres) Swap(ctx context.Context, key string, version int64, data []byte) (row Row, swapped bool, err error) {
	var now time.Time
	if err := p.Pool.QueryRow(ctx, sqlSwap, key, version, data).Scan(&row.Version, &row.Data, &swapped, &now); err != nil {
		return Row{}, false, fmt.Errorf("table provider_budgets: %w", err)
	}
	row.Now = time.Duration(now.UnixNano())
	return row, swapped, nil
}
