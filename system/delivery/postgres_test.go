package delivery

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/delivery/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: makeTables}

func makeTables(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	return migrations.Up(ctx, pool)
}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

func newDatabase(tb testing.TB) *pgxpool.Pool {
	tb.Helper()
	return connect(tb, servers.NewDatabase(tb))
}

func connect(tb testing.TB, url string) *pgxpool.Pool {
	tb.Helper()
	cfg, err := pgxpool.ParseConfig(url)
	require.NoError(tb, err)
	cfg.MaxConns = 16
	pool, err := pgxpool.NewWithConfig(tb.Context(), cfg)
	require.NoError(tb, err)
	tb.Cleanup(pool.Close)
	return pool
}
