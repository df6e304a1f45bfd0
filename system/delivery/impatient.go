package delivery

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// impatientLockTimeout outlasts most concurrent statements.
const impatientLockTimeout = "10ms"

// Impatient runs each statement in a transaction of its own that waits only briefly for a lock, in one round trip.
// A caller that gets [IsLockTimeout] has changed nothing with that statement, and can wait without a connection.
type Impatient struct{ Pool *pgxpool.Pool }

// Query implements [DB].
func (db Impatient) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	results := db.send(ctx, sql, args)
	rows, _ := results.Query() // its error is that of the rows
	return &committingRows{Rows: rows, results: results}, nil
}

// Exec implements [DB].
func (db Impatient) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	results := db.send(ctx, sql, args)
	tag, err := results.Exec()
	return tag, cmp.Or(err, results.Close())
}

// send returns the results from that of sql on.
func (db Impatient) send(ctx context.Context, sql string, args []any) pgx.BatchResults {
	var batch pgx.Batch
	batch.Queue(sqlLimitLockWait, impatientLockTimeout)
	batch.Queue(sql, args...)
	results := db.Pool.SendBatch(ctx, &batch)
	_, _ = results.Exec() // the next result has its error
	return results
}

// committingRows end only with their batch, because its commit can fail.
type committingRows struct {
	pgx.Rows
	results   pgx.BatchResults
	isClosed  bool
	commitErr error
}

func (r *committingRows) Next() bool {
	if r.Rows.Next() {
		return true
	}
	r.Close()
	return false
}

// Close closes the batch only once. After an error, pgx would touch a connection that is back in the pool.
func (r *committingRows) Close() {
	if r.isClosed {
		return
	}
	r.isClosed = true
	r.Rows.Close()
	r.commitErr = r.results.Close()
}

func (r *committingRows) Err() error { return cmp.Or(r.Rows.Err(), r.commitErr) }
