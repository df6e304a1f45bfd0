package migrate

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
)

// lockWait is how long a statement waits for a lock. While it waits, every later statement that needs the table
// waits behind it, so this is also the most that it delays an order. It is below Postgres' deadlock_timeout, so
// that the migration gives way before an order is ended as the victim of a deadlock.
const lockWait = 250 * time.Millisecond

// concurrentIndex matches the statements whose locks let reads and writes pass. They wait for all older
// transactions, and lock_timeout would end that wait too. goose has removed the comments before a statement.
var concurrentIndex = regexp.MustCompile(`(?i)^\s*(CREATE|CREATE\s+UNIQUE|DROP|REINDEX)\s+INDEX\s+CONCURRENTLY\b`)

// sqlNoTimeouts asks pg_settings, because only Postgres 17 and later have transaction_timeout.
const sqlNoTimeouts = `SELECT set_config(name, '0', false) FROM pg_settings
WHERE name IN ('statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout')`

// connector turns the connections of a pool into sessions. goose has no hook that runs before each statement.
type connector struct{ driver.Connector }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	s := session{conn.(*stdlib.Conn)}
	if _, err := s.Conn.ExecContext(ctx, sqlNoTimeouts, nil); err != nil {
		return nil, errors.Join(fmt.Errorf("turn off the timeouts of the session: %w", err), s.Close())
	}
	return s, nil
}

// session is a connection whose only timeout is the lock_timeout that suits each statement.
type session struct{ *stdlib.Conn }

func (s session) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	wait := lockWait
	if concurrentIndex.MatchString(statement) || strings.HasSuffix(statement, inVacuumMode) {
		wait = 0
	}
	if _, err := s.Conn.ExecContext(ctx, fmt.Sprintf("SET lock_timeout = %d", wait.Milliseconds()), nil); err != nil {
		return nil, err
	}
	result, err := s.Conn.ExecContext(ctx, statement, args)
	if err != nil {
		return nil, &statementError{error: err, statement: statement}
	}
	return result, nil
}

// statementError adds the statement, because Postgres does not say which lock it has missed.
type statementError struct {
	error
	statement string
}

func (e *statementError) Unwrap() error { return e.error }

// Close ends the connection, so that the pool gives its settings to nobody else.
func (s session) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.Conn.Conn().Close(ctx) // the socket is closed even after an error
	return s.Conn.Close()
}
