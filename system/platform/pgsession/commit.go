package pgsession

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// sqlCommit changes no row, and yet writes to the log. Only then does its commit wait for the disk and for a synchronous standby.
const sqlCommit = `-- probe_commit
SELECT FROM %s LIMIT 0 FOR UPDATE;
SELECT pg_logical_emit_message(true, 'mailproof', 'probe')`

// ProbeCommit returns nil if Postgres commits a write before ctx ends. It fails on a read-only server, and without the
// table or the right to change it.
func ProbeCommit(ctx context.Context, db Executor, table string) error {
	_, err := db.Exec(ctx, fmt.Sprintf(sqlCommit, pgx.Identifier{table}.Sanitize()))
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer to a commit in time: %w", err)
	}
	return err
}

// Executor is a pool or a connection.
type Executor interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// MayBeCommitted reports whether a transaction may be committed although its COMMIT returned
// err. Only an error that the server reported, without ending the session, proves that nothing
// was committed. A pooler's report of a lost server does not, whatever its severity.
func MayBeCommitted(err error) bool {
	if err == nil || errors.Is(err, pgx.ErrTxCommitRollback) {
		return false
	}
	pgErr, isReported := errors.AsType[*pgconn.PgError](err)
	return !isReported || pgErr.Severity != "ERROR" || isConnectionException(pgErr)
}
