package pgsession_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/platform/pgsession"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// After a failover the old primary keeps its connections, and only reads.
func TestReadOnlyConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	pool, err := pgsession.Pool(t.Context(), servers.EmptyDatabase(t), "test", 1, 0)
	require.NoError(t, err)
	defer pool.Close()
	_, err = pool.Exec(t.Context(), "SET default_transaction_read_only = on; COMMIT; CREATE TABLE t ()") // of this connection
	require.ErrorContains(t, err, "25006")
	_, err = pool.Exec(t.Context(), "CREATE TABLE t ()")
	require.NoError(t, err)
}

func TestAConnectionThatOnlyReadsLeavesAReadOnlyServer(t *testing.T) {
	t.Parallel()
	pool, err := pgsession.Pool(t.Context(), servers.EmptyDatabase(t), "test", 1, 0)
	require.NoError(t, err)
	defer pool.Close()
	session := func() (pid int) {
		require.NoError(t, pool.QueryRow(t.Context(), "SELECT pg_backend_pid()").Scan(&pid))
		return pid
	}
	first := session()
	_, err = pool.Exec(t.Context(), `ALTER DATABASE "`+pool.Config().ConnConfig.Database+`" SET default_transaction_read_only = on;
SET default_transaction_read_only = on`)
	require.NoError(t, err)
	second := session() // reads work while no server writes
	require.NotEqual(t, first, second)
	testwait.Until(t, func() bool { return session() != second }, "the pool looks for the new primary again")
}

func TestOfSeveralHostsOneThatWritesIsUsed(t *testing.T) {
	t.Parallel()
	for url, checked := range map[string]bool{
		"postgres://a/db":                       false,
		"postgres://a,b/db":                     true,
		"postgres://a:1,a:2/db?sslmode=disable": true,
	} {
		pool, err := pgsession.Pool(t.Context(), url, "test", 1, 0)
		require.NoError(t, err)
		require.Equal(t, checked, pool.Config().ConnConfig.ValidateConnect != nil, url)
		pool.Close()
	}
}
