// Package roundtrips lets a test count how often a pool waits for Postgres.
package roundtrips

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
)

// Counter counts the ReadyForQuery messages that a pool has read. Postgres ends each round trip with one.
type Counter struct{ ready atomic.Int64 }

// Count returns the number of round trips so far.
func (c *Counter) Count() int { return int(c.ready.Load()) }

// Write takes one line of pgx's trace of the protocol.
func (c *Counter) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("B\tReadyForQuery\t")) {
		c.ready.Add(1)
	}
	return len(line), nil
}

// Pool returns a pool of one connection. It does not ping, because that would depend on how fast the test runs.
func Pool(t *testing.T, url string) (*pgxpool.Pool, *Counter) {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	counter := &Counter{}
	config.MaxConns = 1
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	config.ConnConfig.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		frontend := pgproto3.NewFrontend(r, w)
		frontend.Trace(counter, pgproto3.TracerOptions{SuppressTimestamps: true})
		return frontend
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool, counter
}
