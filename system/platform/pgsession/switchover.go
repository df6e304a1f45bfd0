package pgsession

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// readOnlyLifetime is how long a pool uses a connection that was read-only from its start. The URL may lead to the
	// new primary soon, and until then reads work.
	readOnlyLifetime = 2 * time.Second
	// readOnlyUntil is the key of that deadline among a connection's custom data.
	readOnlyUntil = "pgsession.readOnlyUntil"
)

// isUsable keeps a pool from reading the old primary after a switchover, which no failed write may ever reveal.
func isUsable(ctx context.Context, conn *pgx.Conn) (bool, error) {
	data := conn.PgConn().CustomData()
	until, usedBefore := data[readOnlyUntil].(time.Time)
	err := CheckWritable(ctx, conn.PgConn())
	readOnly := errors.Is(err, ErrReadOnly)
	if err != nil && !readOnly {
		if usedBefore {
			return false, nil // the pool tries another connection, as after a failed ping
		}
		return false, err
	}
	if usedBefore {
		return !readOnly || time.Now().Before(until), nil
	}
	if readOnly {
		until = time.Now().Add(readOnlyLifetime)
	}
	data[readOnlyUntil] = until
	return true, nil
}
