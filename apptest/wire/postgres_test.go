package wire_test

import (
	"context"
	"encoding/binary"
	"io"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// database is a Postgres with the table orders, and a connection that goes past the proxy.
type database struct {
	url    url.URL
	direct *pgx.Conn
}

func newDatabase(t *testing.T) database {
	t.Helper()
	u, err := url.Parse(servers.NewDatabase(t))
	require.NoError(t, err)
	d := database{url: *u}
	d.direct = d.connect(t, u.Host)
	_, err = d.direct.Exec(t.Context(), `CREATE TABLE orders (id int PRIMARY KEY, email text);
		CREATE FUNCTION place(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO orders VALUES (n) RETURNING id'`)
	require.NoError(t, err)
	return d
}

func (d database) connect(t *testing.T, host string) *pgx.Conn {
	t.Helper()
	d.url.Host = host
	conn, err := pgx.Connect(t.Context(), d.url.String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (d database) orders() (n int) {
	if err := d.direct.QueryRow(context.Background(), "SELECT count(*) FROM orders").Scan(&n); err != nil {
		return -1
	}
	return n
}

const insert = "INSERT INTO orders VALUES ($1, 'ann@example.com')"

func TestStepsOfPostgres(t *testing.T) {
	d := newDatabase(t)
	for name, c := range map[string]struct{ sql, want []string }{
		"reads are none":       {[]string{"SELECT count(*), now() FROM orders", "BEGIN", "SELECT * FROM orders FOR UPDATE", "COMMIT"}, nil},
		"a poll finds nothing": {[]string{"UPDATE orders SET id = 2"}, []string{"UPDATE orders: unchanged"}},
		"nor in a transaction": {[]string{"BEGIN", "DELETE FROM orders", "COMMIT"}, nil},
		"a rollback":           {[]string{"BEGIN", "INSERT INTO orders VALUES (1)", "ROLLBACK"}, nil},
		"a savepoint": {
			[]string{"BEGIN", "INSERT INTO orders VALUES (1, 'ann@example.com')", "SAVEPOINT s", "ROLLBACK TO s", "END"},
			[]string{"COMMIT (INSERT orders): changed @"},
		},
		"a transaction that has failed": {
			[]string{"BEGIN", "INSERT INTO orders VALUES (1)", "SELECT 1/0", "COMMIT"}, []string{"COMMIT (INSERT orders): refused"},
		},
		"a constraint":   {[]string{"INSERT INTO orders VALUES (1), (1)"}, []string{"INSERT orders: refused"}},
		"a function":     {[]string{"SELECT public.place(1)"}, []string{"SELECT place(): unknown"}},
		"within WITH":    {[]string{"WITH d AS (DELETE FROM orders RETURNING id) SELECT * FROM d"}, []string{"DELETE orders: unknown, empty"}},
		"a reply of 2MB": {[]string{"INSERT INTO orders VALUES (1) RETURNING repeat('x', 2000000)"}, []string{"INSERT orders: changed"}},
	} {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
			t.Run(name+"/"+mode.String(), func(t *testing.T) {
				_, err := d.direct.Exec(t.Context(), "DELETE FROM orders")
				require.NoError(t, err)
				w := watch(t, wire.Postgres, d.url.Host, nil, nil)
				conn := d.connect(t, w.Addr())
				for _, sql := range c.sql {
					rows, _ := conn.Query(t.Context(), sql, mode) // some are meant to fail
					rows.Close()
				}
				require.Equal(t, c.want, w.told())
			})
		}
	}
}

func TestPostgresBatchesAndCopy(t *testing.T) {
	d := newDatabase(t)
	w := watch(t, wire.Postgres, d.url.Host, nil, nil)
	conn, ctx := d.connect(t, w.Addr()), t.Context()
	var batch pgx.Batch
	batch.Queue("INSERT INTO orders VALUES (1, $1)", "ann@example.com")
	batch.Queue("UPDATE orders SET id = 2")
	batch.Queue("DELETE FROM orders WHERE false")
	require.NoError(t, conn.SendBatch(ctx, &batch).Close())
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"id", "email"}, pgx.CopyFromRows([][]any{{3, "ann@example.com"}}))
	require.NoError(t, err)
	_, err = conn.Exec(ctx, "BEGIN; SELECT place(4); COMMIT; PREPARE p AS DELETE FROM orders; EXECUTE p")
	require.NoError(t, err)
	_, err = conn.Exec(ctx, "INSERT INTO orders VALUES (5, $1)", strings.Repeat("x", 3<<20))
	require.NoError(t, err)
	require.Equal(t, []string{
		"INSERT orders (INSERT orders, UPDATE orders): changed @", "COPY orders: changed @",
		"COMMIT (SELECT place()): unknown", "DELETE orders: changed", "INSERT orders: changed",
	}, w.told())
}

func TestPostgresStepIsBroken(t *testing.T) {
	d := newDatabase(t)
	orders := map[string]func(*pgx.Conn) error{
		"INSERT orders": func(c *pgx.Conn) error { _, err := c.Exec(t.Context(), insert, 1); return err },
		"COMMIT": func(c *pgx.Conn) error {
			return pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error { _, err := tx.Exec(t.Context(), insert, 1); return err })
		},
	}
	for step, order := range orders {
		run := func(t *testing.T, before, after hook) (wire.Effect, error) {
			_, err := d.direct.Exec(t.Context(), "DELETE FROM orders")
			require.NoError(t, err)
			w := watch(t, wire.Postgres, d.url.Host, before, after)
			err = order(d.connect(t, w.Addr()))
			require.NoError(t, w.Close())
			require.Len(t, w.steps, 1)
			return w.steps[0].Effect, err
		}
		t.Run(step+" is held before and after the commit", func(t *testing.T) {
			stored := make(chan int, 2)
			look := func(_ context.Context, s wire.Step) wire.Action {
				if s.Name == step {
					stored <- d.orders()
				}
				return wire.Pass
			}
			_, err := run(t, look, look)
			require.NoError(t, err)
			require.Equal(t, []int{0, 1}, []int{<-stored, <-stored})
		})
		t.Run(step+" loses its reply", func(t *testing.T) {
			effect, err := run(t, nil, on(step, wire.Cut))
			require.Error(t, err)
			require.Equal(t, wire.Changed, effect)
			require.Equal(t, 1, d.orders())
		})
		t.Run(step+" fails", func(t *testing.T) {
			effect, err := run(t, on(step, wire.Fail), nil)
			var refusal *pgconn.PgError
			require.ErrorAs(t, err, &refusal)
			require.Equal(t, "57P01", refusal.Code)
			require.Equal(t, wire.NotSent, effect)
			require.Zero(t, d.orders())
		})
	}
}

func TestUnreachableEndsAHoldAndLastsUntilItIsTurnedOff(t *testing.T) {
	d := newDatabase(t)
	held := make(chan wire.Conn)
	w := watch(t, wire.Postgres, d.url.Host, func(ctx context.Context, s wire.Step) wire.Action {
		held <- s.Conn
		<-ctx.Done()
		return wire.Pass
	}, nil)
	conn, failed := d.connect(t, w.Addr()), make(chan error)
	socket := conn.PgConn().Conn().LocalAddr().String()
	go func() { _, err := conn.Exec(t.Context(), insert, 1); failed <- err }()
	require.Equal(t, socket, (<-held).Client.String())
	w.Unreachable(true)
	require.Error(t, <-failed)
	_, err := pgx.Connect(t.Context(), strings.Replace(d.url.String(), d.url.Host, w.Addr(), 1))
	require.Error(t, err)
	w.Unreachable(false)
	require.NoError(t, d.connect(t, w.Addr()).Ping(t.Context()))
	require.Zero(t, d.orders())
}

func pgMessage(kind byte, body string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body)+4))) + body
}

// With Flush the server sends CommandComplete before it commits.
func TestAnEarlyReplyOfPostgresIsHeldOnlyOnceTheClientHasSentSync(t *testing.T) {
	execute := pgMessage('P', "\x00DELETE FROM jobs\x00\x00\x00") + pgMessage('B', "\x00\x00") + pgMessage('E', "\x00") + pgMessage('H', "")
	complete, sync, ready := pgMessage('C', "DELETE 1\x00"), pgMessage('S', ""), pgMessage('Z', "I")
	var replies atomic.Int32
	l := newLine(t, wire.Postgres, nil, func(context.Context, wire.Step) wire.Action {
		if replies.Add(1) == 1 {
			return wire.Pass
		}
		return wire.Cut
	})
	passes(t, l.client, l.server, "\x00\x00\x00\x09\x00\x03\x00\x00\x00")
	passes(t, l.server, l.client, ready)

	passes(t, l.client, l.server, execute)
	passes(t, l.server, l.client, complete)
	require.Empty(t, l.told())
	passes(t, l.client, l.server, sync)
	passes(t, l.server, l.client, ready)

	passes(t, l.client, l.server, execute+sync)
	write(t, l.server, complete+ready)
	got, _ := io.ReadAll(l.client) // it ends with a reset
	require.Empty(t, got)
	require.Equal(t, []string{"DELETE jobs: changed", "DELETE jobs: changed"}, l.told())
}
