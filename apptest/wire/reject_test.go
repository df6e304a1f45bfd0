package wire_test

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// rejectOnce returns a hook that rejects the first step or statement of a name.
func rejectOnce(name string) hook {
	var done atomic.Bool
	return func(_ context.Context, s wire.Step) wire.Action {
		if s.Name == name && !done.Swap(true) {
			return wire.Reject
		}
		return wire.Pass
	}
}

func sqlState(err error) string {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func TestPostgresRejectsAStatementAndKeepsTheConnection(t *testing.T) {
	d := newDatabase(t)
	const first, second, read = "INSERT INTO orders VALUES (1)", "UPDATE orders SET email = 'a'", "SELECT id FROM orders"
	for name, c := range map[string]struct {
		reject string
		sql    []string
		// states has the error and the status of the transaction after each statement.
		states string
		orders int
	}{
		"a read":            {"SELECT orders", []string{read, first, read}, "57014I I I", 1},
		"a write":           {"INSERT orders", []string{first, first}, "57014I I", 1},
		"in a transaction":  {"SELECT orders", []string{"BEGIN", first, read, second, "COMMIT"}, "T T 57014E 25P02E I", 0},
		"after a savepoint": {"UPDATE orders", []string{"BEGIN", first, "SAVEPOINT s", second, "ROLLBACK TO s", read, "COMMIT"}, "T T T 57014E T T I", 1},
		"a COMMIT":          {"COMMIT", []string{"BEGIN", first, "COMMIT", read, "BEGIN", first, "COMMIT"}, "T T 40001I I T T I", 1},
	} {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
			t.Run(name+"/"+mode.String(), func(t *testing.T) {
				_, err := d.direct.Exec(t.Context(), "DELETE FROM orders")
				require.NoError(t, err)
				conn := d.connect(t, watch(t, wire.Postgres, d.url.Host, rejectOnce(c.reject), nil).Addr())
				var states []string
				for _, sql := range c.sql {
					rows, _ := conn.Query(t.Context(), sql, mode) // rows has the error too
					rows.Close()
					states = append(states, sqlState(rows.Err())+string(conn.PgConn().TxStatus()))
				}
				require.Equal(t, c.states, strings.Join(states, " "))
				require.Equal(t, c.orders, d.orders())
			})
		}
	}

	t.Run("among several in one query", func(t *testing.T) {
		for reject, want := range map[string]string{"UPDATE orders": "2 57014E", "COMMIT": "3 40001I"} {
			conn := d.connect(t, watch(t, wire.Postgres, d.url.Host, rejectOnce(reject), nil).Addr()).PgConn()
			results, err := conn.Exec(t.Context(), "BEGIN; INSERT INTO orders VALUES (7); "+second+"; COMMIT; INSERT INTO orders VALUES (8)").ReadAll()
			require.Equal(t, want, string(rune('0'+len(results)))+" "+sqlState(err)+string(conn.TxStatus()))
			require.NoError(t, conn.Close(t.Context()))
		}
	})

	t.Run("a pipeline skips to the next Sync", func(t *testing.T) {
		for reject, want := range map[string]string{"SELECT orders": "57014", "COMMIT": "40001"} {
			_, err := d.direct.Exec(t.Context(), "DELETE FROM orders")
			require.NoError(t, err)
			p := d.connect(t, watch(t, wire.Postgres, d.url.Host, rejectOnce(reject), nil).Addr()).PgConn().StartPipeline(t.Context())
			for _, batch := range [][]string{{"BEGIN", first, read, "COMMIT", "INSERT INTO orders VALUES (2)"}, {"ROLLBACK", "INSERT INTO orders VALUES (3)"}} {
				for _, sql := range batch {
					p.SendQueryParams(sql, nil, nil, nil, nil)
				}
				p.SendPipelineSync()
			}
			require.NoError(t, p.Flush())
			var states []string
			for syncs := 0; syncs < 2; {
				result, err := p.GetResults()
				switch r := result.(type) {
				case *pgconn.ResultReader:
					_, err = r.Close()
				case *pgconn.PipelineSync:
					syncs++
				}
				if err != nil {
					states = append(states, sqlState(err))
					require.Equal(t, []string{want}, states)
				}
			}
			require.NoError(t, p.Close())
			require.Len(t, states, 1)
			require.Equal(t, 1, d.orders(), "only the second batch")
		}
	})
}

func myPacket(sequence byte, body string) string {
	return string(binary.LittleEndian.AppendUint32(nil, uint32(sequence)<<24|uint32(len(body)))) + body
}

func TestMySQLUndoesARejectedStatementOrCommit(t *testing.T) {
	reads, commits := rejectOnce("SELECT orders"), rejectOnce("COMMIT")
	l := newLine(t, wire.MySQL, func(ctx context.Context, s wire.Step) wire.Action { return max(reads(ctx, s), commits(ctx, s)) }, nil)
	const inTransaction, idle = "\x00\x01\x00\x03\x00\x00\x00", "\x00\x00\x00\x02\x00\x00\x00"
	exchange := func(request, sent string, replies ...string) {
		t.Helper()
		write(t, l.client, myPacket(0, request))
		require.Equal(t, myPacket(0, sent), read(t, l.server, 4+len(sent)))
		for i, reply := range replies {
			passes(t, l.server, l.client, myPacket(byte(i+1), reply))
		}
	}
	errorCode := func(ok string) uint16 {
		write(t, l.server, myPacket(1, ok))
		body := read(t, l.client, int(read(t, l.client, 4)[0]))
		require.EqualValues(t, 0xff, body[0])
		return binary.LittleEndian.Uint16([]byte(body[1:]))
	}
	passes(t, l.server, l.client, "\x22\x00\x00\x00\x0a8\x00"+strings.Repeat("\xff", 31))
	passes(t, l.client, l.server, "\x04\x00\x00\x01\x01\x02\x00\x00")
	passes(t, l.server, l.client, myPacket(2, idle))

	const prepare, work = "\x16SELECT id FROM orders WHERE id = ?", "\x03BEGIN; INSERT INTO orders VALUES (1)"
	exchange(work, work, "\x00\x00\x00\x0b\x00\x00\x00", inTransaction)
	exchange(prepare, prepare, "\x00\x07\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00", "parameter", "\xfe\x00\x00\x03\x00")
	const execute = "\x17\x07\x00\x00\x00\x00\x01\x00\x00\x00\x00"
	exchange(execute+"\x01\x01\x00A", "\x03DO 0")
	require.EqualValues(t, 1205, errorCode(inTransaction))
	exchange(execute+"\x00B", execute+"\x01\x01\x00B", inTransaction) // the server never got the types
	exchange("\x03COMMIT", "\x03ROLLBACK")
	require.EqualValues(t, 1213, errorCode(idle))
}

func TestAReadOfRedisIsRejectedInItsPlace(t *testing.T) {
	l := newLine(t, wire.Redis, rejectOnce("Redis GET"), nil)
	write(t, l.client, resp("GET ticket", "GET ticket"))
	sent := resp("PING", "GET ticket")
	require.Equal(t, sent, read(t, l.server, len(sent)))
	write(t, l.server, "+PONG\r\n:1\r\n")
	got := "-ERR mailproof made this step fail\r\n:1\r\n"
	require.Equal(t, got, read(t, l.client, len(got)))
	require.Empty(t, l.told())
}
