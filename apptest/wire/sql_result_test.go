package wire_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

func TestPostgresReportsFailedStatementsAndCommittedWrites(t *testing.T) {
	d := newDatabase(t)
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeExec} {
		t.Run(mode.String(), func(t *testing.T) {
			var (
				mu  sync.Mutex
				got []string
			)
			note := func(line string) {
				mu.Lock()
				defer mu.Unlock()
				got = append(got, line)
			}
			proxy, err := wire.Start(wire.Config{Protocol: wire.Postgres, Server: d.url.Host, Hooks: wire.Hooks{
				Statement: rejectOnce("SELECT orders"),
				Result: func(r wire.Result) {
					note(fmt.Sprintf("%s|%s|%d|%t", r.SQL, r.State, r.Rows, strings.Contains(string(r.Data), "ann@example.com")))
				},
				Done: func(s wire.Step) {
					if s.Name == "COMMIT" {
						note("COMMIT of " + s.SQL)
					}
				},
			}})
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, proxy.Close()) })
			conn := d.connect(t, proxy.Addr())
			const insert, remove = "INSERT INTO orders /* why */\n VALUES (1, 'ann@example.com')", "DELETE FROM orders"
			for _, sql := range []string{
				insert, "UPDATE orders SET id = 1 / (id - 1) WHERE email = 'ann@example.com'", "SELECT id FROM orders",
				"BEGIN", remove, "ROLLBACK", "BEGIN", remove, insert, "COMMIT", remove, remove,
			} {
				rows, _ := conn.Query(t.Context(), sql, mode) // two of them fail
				rows.Close()
			}
			mu.Lock()
			defer mu.Unlock()
			require.Equal(t, []string{
				"INSERT INTO orders VALUES (1, ?)||1|true", "UPDATE orders SET id = 1 / (id - 1) WHERE email = ?|22012|0|true",
				"DELETE FROM orders||1|true", "INSERT INTO orders VALUES (1, ?)||1|true",
				"COMMIT of DELETE FROM orders; INSERT INTO orders VALUES (1, ?)", "DELETE FROM orders||1|false",
			}, got)
		})
	}
}
