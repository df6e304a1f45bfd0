// Package readonly recognizes the old primary after a switchover, on a connection that writes nothing.
package readonly

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// Err says that the server refuses writes.
var Err = errors.New("the database is read-only")

// Check returns [Err] if the server was read-only at its last reply. It runs no statement.
func Check(conn *pgconn.PgConn) error {
	if conn.ParameterStatus("default_transaction_read_only") == "on" || conn.ParameterStatus("in_hot_standby") == "on" {
		return Err
	}
	return nil
}
