package pgsession

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// ErrReadOnly says that the server refuses writes.
var ErrReadOnly = errors.New("the database is read-only")

const (
	// maxResponseAge is how long a response is used while the connection's parameters stay the same.
	maxResponseAge = 5 * time.Second
	// askTimeout limits the statement.
	askTimeout = 5 * time.Second
	// responseKey is the key of the last response among a connection's custom data.
	responseKey = "pgsession.readOnlyResponse"
)

type response struct {
	readOnly bool
	at       time.Time
	hints    hints
}

// hints are the parameters whose change Postgres reports with its next reply.
type hints struct{ byDefault, standby string }

func hintsOf(conn *pgconn.PgConn) hints {
	return hints{byDefault: conn.ParameterStatus("default_transaction_read_only"), standby: conn.ParameterStatus("in_hot_standby")}
}

// CheckWritable recognizes the old primary after a switchover, on a connection that writes nothing. It returns
// [ErrReadOnly] if the server is read-only, and another error if it does not say. conn must be idle.
// It runs a statement on a new connection, after a change of its parameters, and otherwise at most every 5 s.
//
// Only the server's response to a statement decides. The parameters of a connection can be wrong in both directions:
// PgBouncer greets each client with those of its pool's first server connection
// (https://github.com/pgbouncer/pgbouncer/issues/859).
func CheckWritable(ctx context.Context, conn *pgconn.PgConn) error {
	last, known := conn.CustomData()[responseKey].(response)
	isCurrent := known && last.hints == hintsOf(conn) && time.Since(last.at) < maxResponseAge
	if !isCurrent {
		readOnly, err := askReadOnly(ctx, conn)
		if err != nil {
			return fmt.Errorf("ask whether the database accepts writes: %w", err)
		}
		last = response{readOnly: readOnly, at: time.Now(), hints: hintsOf(conn)}
		conn.CustomData()[responseKey] = last
	}
	if last.readOnly {
		return ErrReadOnly
	}
	return nil
}

func askReadOnly(ctx context.Context, conn *pgconn.PgConn) (readOnly bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	results, err := conn.Exec(ctx, "SHOW transaction_read_only").ReadAll()
	if err != nil {
		return false, err
	}
	if len(results) == 0 || len(results[0].Rows) == 0 {
		return false, errors.New("the response has no row")
	}
	return string(results[0].Rows[0][0]) == "on", nil
}
