package delivery

import (
	"io/fs"
	"testing"
	"testing/fstest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/migrations"
	"mailproof/system/platform/migrate"
)

// Aurora raises this error unless wal_level is logical.
func TestLeaseIsTakenOverWithoutTheLogPosition(t *testing.T) {
	t.Parallel()
	url := servers.EmptyDatabase(t)
	_, err := connect(t, url).Exec(t.Context(), `
		CREATE FUNCTION public.pg_current_wal_lsn() RETURNS pg_lsn LANGUAGE plpgsql AS $$ BEGIN RAISE 'wal_level must be set to ''logical'''; END $$;
		DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, pg_catalog', current_database()); END $$`)
	require.NoError(t, err)
	pool := connect(t, url)
	require.ErrorContains(t, migrate.Up(t.Context(), pool, releasedSchema(t)), "wal_level")
	require.NoError(t, migrations.Up(t.Context(), pool))
	require.NoError(t, migrate.Up(t.Context(), pool, releasedSchema(t)), "the earlier release misses no migration")

	cfg := testConfig(AtLeastOnce)
	cfg.Lease = 50 * time.Millisecond
	b := bench{t, pool, New(pool, cfg)}
	id := b.ticket("42")
	token := b.claim(id).Token
	b.leaseRunsOut(id)
	b.awaitTrue(`SELECT accepts_writes_since() + $1::interval < now()`, cfg.Lease)
	require.Equal(t, token+1, must(b.Attempts().Claim(t.Context(), id, uuid.New()))(t).Row.Token)
}

func TestUpgradeKeepsTheTimeline(t *testing.T) {
	t.Parallel()
	pool := connect(t, servers.EmptyDatabase(t))
	require.NoError(t, migrate.Up(t.Context(), pool, releasedSchema(t)))
	var before, after time.Time
	require.NoError(t, pool.QueryRow(t.Context(), `SELECT accepts_writes_since()`).Scan(&before))
	require.NoError(t, migrations.Up(t.Context(), pool))
	require.NoError(t, pool.QueryRow(t.Context(), `SELECT accepts_writes_since()`).Scan(&after))
	require.Equal(t, before, after)
}

// releasedSchema runs the first eight migrations, as they were released.
func releasedSchema(t *testing.T) migrate.Schema {
	s := migrations.Schema()
	entries, err := fs.ReadDir(s.Files, ".")
	require.NoError(t, err)
	files := fstest.MapFS{}
	for _, e := range entries[:8] {
		name := e.Name()
		files[name] = &fstest.MapFile{Data: must(fs.ReadFile(s.Files, name))(t)}
	}
	s.Files, s.Skip = files, 0
	return s
}
