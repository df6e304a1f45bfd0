package pgsession

import (
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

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
