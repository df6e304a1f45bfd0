package budget

import (
	"context"
	"os"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/delivery/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	return migrations.Up(ctx, pool)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

func TestPostgresLosesNoChange(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	defer pool.Close()
	store := Postgres{pool}
	var all errgroup.Group
	for range 4 {
		all.Go(func() error {
			var version int64
			for n, added := 0, 0; added < 25; {
				row, swapped, err := store.Swap(t.Context(), "account", version, []byte(strconv.Itoa(n+1)))
				switch {
				case err != nil:
					return err
				case swapped:
					n, added = n+1, added+1
				case row.Version != version:
					n, _ = strconv.Atoi(string(row.Data))
				}
				version = row.Version
			}
			return nil
		})
	}
	require.NoError(t, all.Wait())
	row, swapped, err := store.Swap(t.Context(), "account", 0, nil)
	require.NoError(t, err)
	require.False(t, swapped)
	require.Equal(t, "100", string(row.Data))
	var commits string
	require.NoError(t, pool.QueryRow(t.Context(), "SHOW synchronous_commit").Scan(&commits))
	require.Equal(t, "on", commits, "the emails' statements use the same connections")
}
