package pgsession

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Set gives a session these settings. They are not sent at the start of the connection, because
// PgBouncer refuses such parameters and other proxies drop them.
func Set(ctx context.Context, conn *pgconn.PgConn, settings map[string]string) error {
	var calls []string
	var values [][]byte
	for name, value := range settings {
		values = append(values, []byte(name), []byte(value))
		calls = append(calls, fmt.Sprintf("set_config($%d, $%d, false)", len(values)-1, len(values)))
	}
	if _, err := conn.ExecParams(ctx, "SELECT "+strings.Join(calls, ", "), values, nil, nil, nil).Close(); err != nil {
		return fmt.Errorf("settings of the session: %w", err)
	}
	return nil
}

// ErrShared says that a pooler runs the statements of several clients in one session. A lock or a
// setting of that session would belong to all of them.
var ErrShared = errors.New("the connection goes through a pooler that shares sessions between clients")

// CheckOwn returns [ErrShared] unless conn, which c has made, keeps its session to itself.
//
// A direct connection has the process id of its handshake. A proxy invents that id, whether or not it
// shares sessions. One that shares them gives an idle session to the next statement of any client. So
// two clients take turns, and the second opens a transaction: it must never get the first one's
// session, and the first must keep it. Other clients of a busy pooler can only make that fail sooner.
func CheckOwn(ctx context.Context, conn *pgconn.PgConn, c *pgconn.Config) error {
	own, err := backend(ctx, conn, "")
	if err != nil || own == fmt.Sprint(conn.PID()) {
		return err
	}
	second, err := pgconn.ConnectConfig(ctx, c)
	if err != nil {
		return fmt.Errorf("second connection, to test the proxy: %w", err)
	}
	defer func() { _ = second.Close(ctx) }() // it has changed nothing
	for range turns {
		other, err := backend(ctx, second, "BEGIN; ")
		if err != nil {
			return fmt.Errorf("second connection, to test the proxy: %w", err)
		}
		if other == own {
			return ErrShared
		}
		again, err := backend(ctx, conn, "")
		if err == nil {
			err = second.Exec(ctx, "ROLLBACK").Close()
		}
		if err != nil {
			return err
		}
		if again != own {
			return ErrShared
		}
	}
	return nil
}

// turns is more than one for a pooler that chooses among its idle sessions by chance.
const turns = 10

func backend(ctx context.Context, conn *pgconn.PgConn, before string) (pid string, err error) {
	results, err := conn.Exec(ctx, before+`SELECT pg_backend_pid()`).ReadAll()
	if err != nil {
		return "", err
	}
	return string(results[len(results)-1].Rows[0][0]), nil
}
