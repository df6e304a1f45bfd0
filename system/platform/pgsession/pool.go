package pgsession

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const connectLimit = 5 * time.Second

// Pool returns a pool of at most `most` connections, which Postgres lists under name. It does
// not connect yet. limit ends a statement, and a transaction that waits for anything but the
// database (A1-08); 0 ends neither. Behind a pooler that shares sessions, the limit is that of the role.
func Pool(ctx context.Context, url, name string, most int32, limit time.Duration) (*pgxpool.Pool, error) {
	return WatchedPool(ctx, url, name, most, limit, func() {})
}

// WatchedPool is a [Pool] that calls onError for each error that the server sends. onError must return at once.
func WatchedPool(ctx context.Context, url, name string, most int32, limit time.Duration, onError func()) (*pgxpool.Pool, error) {
	c, err := PoolConfig(url, name, most, limit, onError)
	if err != nil {
		return nil, err
	}
	pool, err := pgxpool.NewWithConfig(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("database pool: %w", err)
	}
	return pool, nil
}

// PoolConfig is that of a [WatchedPool].
func PoolConfig(url, name string, most int32, limit time.Duration, onError func()) (*pgxpool.Config, error) {
	if err := CheckURL(url); err != nil {
		return nil, fmt.Errorf("the database URL %w", err)
	}
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, ErrUnreadable
	}
	c.MaxConns = most
	c.ConnConfig.ConnectTimeout = connectLimit
	c.PingTimeout = 2 * time.Second
	ms := fmt.Sprint(limit.Milliseconds())
	c.ConnConfig.RuntimeParams["application_name"] = name
	settings := map[string]string{"statement_timeout": ms, "idle_in_transaction_session_timeout": ms}
	PreferIndexes(settings)
	c.AfterConnect = setUnlessShared(&c.ConnConfig.Config, settings)
	c.PrepareConn = isUsable
	AvoidReadOnly(&c.ConnConfig.Config)
	keepsConnection := c.ConnConfig.OnPgError
	c.ConnConfig.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		onError()
		return keepsConnection(conn, err)
	}
	return c, nil
}

// setUnlessShared leaves shared sessions as they are: a setting would reach other clients of the
// pooler, and not this one. Only the first connection of a pool tests that.
func setUnlessShared(c *pgconn.Config, settings map[string]string) func(context.Context, *pgx.Conn) error {
	var mu sync.Mutex
	var known, shared bool
	isShared := func(ctx context.Context, conn *pgconn.PgConn) (bool, error) {
		mu.Lock()
		defer mu.Unlock()
		if !known {
			err := CheckOwn(ctx, conn, c)
			if shared = errors.Is(err, ErrShared); err != nil && !shared {
				return false, err
			}
			known = true
		}
		return shared, nil
	}
	return func(ctx context.Context, conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(ctx, connectLimit)
		defer cancel()
		if shared, err := isShared(ctx, conn.PgConn()); shared || err != nil {
			return err
		}
		if err := ApplyRequired(ctx, conn.PgConn()); err != nil {
			return err
		}
		return Set(ctx, conn.PgConn(), settings)
	}
}
