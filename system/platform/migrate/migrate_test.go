package migrate_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/platform/migrate"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

const (
	inTransaction = "-- +goose Up\n"
	noTransaction = "-- +goose NO TRANSACTION\n-- +goose Up\n"
)

// shop is a database with a table of orders.
type shop struct {
	*testing.T
	url  string
	pool *pgxpool.Pool
}

func newShop(t *testing.T) shop {
	s := shop{T: t, url: servers.EmptyDatabase(t)}
	var err error
	s.pool, err = pgxpool.New(t.Context(), s.url)
	require.NoError(t, err)
	t.Cleanup(s.pool.Close)
	s.exec(`CREATE TABLE orders (id integer)`)
	return s
}

func (s shop) exec(sql string) {
	_, err := s.pool.Exec(s.Context(), sql)
	require.NoError(s, err)
}

func (s shop) text(sql string) (text string) {
	require.NoError(s, s.pool.QueryRow(s.Context(), sql).Scan(&text))
	return text
}

// setDefault gives new sessions a setting, as that of a role does.
func (s shop) setDefault(setting string) {
	s.exec(fmt.Sprintf(`ALTER DATABASE %s SET %s`, s.pool.Config().ConnConfig.Database, setting))
}

// backUp holds a snapshot and a lock, as pg_dump does, until the returned function is called.
func (s shop) backUp() (end func()) {
	tx, err := s.pool.BeginTx(s.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	require.NoError(s, err)
	end = func() { _ = tx.Rollback(context.Background()) }
	s.Cleanup(end)
	_, err = tx.Exec(s.Context(), `TABLE orders`)
	require.NoError(s, err)
	return end
}

func schemaOf(migration string) migrate.Schema {
	files := fstest.MapFS{"00001_test.sql": {Data: []byte(migration)}}
	return migrate.Schema{Name: "test", Files: files, Dir: ".", VersionTable: "versions", Lock: 1}
}

// running is a migration in the background.
type running struct {
	warned chan struct{} // has a value after a warning
	done   chan error
}

func (r running) Write(line []byte) (int, error) {
	select {
	case r.warned <- struct{}{}:
	default:
	}
	return len(line), nil
}

func (s shop) start(ctx context.Context, migration string) running {
	r := running{warned: make(chan struct{}, 1), done: make(chan error, 1)}
	ctx = migrate.WithLog(ctx, slog.New(slog.NewTextHandler(r, nil)))
	go func() { r.done <- migrate.UpURL(ctx, s.url, schemaOf(migration)) }()
	return r
}

func (s shop) awaitRetry(r running) {
	select {
	case <-r.warned:
	case err := <-r.done:
		s.Fatalf("the migration has ended: %v", err)
	}
}

func TestOrdersGoOnWhileAMigrationWaitsForABackup(t *testing.T) {
	t.Parallel()
	for name, migration := range map[string]string{
		"in a transaction": inTransaction + "CREATE TABLE other ();\nALTER TABLE orders ADD COLUMN note text;",
		"beside concurrent statements": noTransaction + `DROP INDEX CONCURRENTLY IF EXISTS by_note;
ALTER TABLE orders ADD COLUMN IF NOT EXISTS note text;
CREATE INDEX CONCURRENTLY by_note ON orders (note);`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			endBackup := s.backUp()
			first, second := s.start(t.Context(), migration), s.start(t.Context(), migration)
			s.awaitRetry(first)
			s.awaitRetry(second)
			s.exec(`INSERT INTO orders VALUES (1)`)
			endBackup()
			require.NoError(t, <-first.done)
			require.NoError(t, <-second.done)
			s.exec(`INSERT INTO orders VALUES (2, 'note')`)
		})
	}
}

func TestAWaitingMigrationCanBeStopped(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.backUp()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r := s.start(ctx, inTransaction+"ALTER TABLE orders ADD COLUMN note text;")
	s.awaitRetry(r)
	stop()
	require.ErrorIs(t, <-r.done, context.Canceled)
}

func TestAConcurrentIndexBuildOutlastsEveryTimeout(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	endBackup := s.backUp()
	s.text(`SELECT ''`) // opens the test's second session before the defaults change
	s.setDefault(`lock_timeout = '1s'`)
	s.setDefault(`statement_timeout = '1s'`)
	r := s.start(t.Context(), noTransaction+`CREATE TABLE IF NOT EXISTS other ();
-- A comment stands before the statement.
CREATE UNIQUE INDEX CONCURRENTLY by_id ON orders (id);`)
	testwait.Until(t, func() bool {
		require.Empty(t, r.done)
		return s.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database()
AND query LIKE 'CREATE UNIQUE INDEX%' AND wait_event_type = 'Lock' AND query_start < now() - interval '2s'`) == "1"
	}, "the build waits for longer than each timeout")
	endBackup()
	require.NoError(t, <-r.done)
	require.Equal(t, "true", s.text(`SELECT indisvalid::text FROM pg_index WHERE indexrelid = 'by_id'::regclass`))
}

// transaction_timeout is among them from Postgres 17 on.
func TestAMigrationHasNoneOfTheRolesTimeouts(t *testing.T) {
	t.Parallel()
	const timeouts = `FROM pg_settings WHERE name ~ '^(statement|transaction|idle_.*)_timeout$' AND context = 'user'`
	s := newShop(t)
	s.exec(`DO $$ DECLARE one text; BEGIN FOR one IN SELECT name ` + timeouts + ` LOOP
EXECUTE format('ALTER DATABASE %I SET %I = 3600000', current_database(), one); END LOOP; END $$`)
	require.NoError(t, <-s.start(t.Context(), inTransaction+`CREATE TABLE seen AS SELECT name, setting `+timeouts+`;`).done)
	require.Equal(t, "0", s.text(`SELECT max(setting) FROM seen`))
}

func TestThePoolKeepsItsOwnSettings(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	require.NoError(t, migrate.Up(t.Context(), s.pool, schemaOf(inTransaction+"CREATE TABLE other ();")))
	require.Equal(t, "0", s.text(`SHOW lock_timeout`))
}

// It is not parallel, because it changes a setting of the whole server.
func TestAnAutovacuumGivesWayToAMigration(t *testing.T) {
	s := newShop(t)
	s.exec(`ALTER SYSTEM SET autovacuum_naptime = 1`)
	s.exec(`SELECT pg_reload_conf()`)
	defer s.exec(`SELECT pg_reload_conf()`)
	defer s.exec(`ALTER SYSTEM RESET autovacuum_naptime`)
	vacuumOf := func(table string) string {
		return s.text(`SELECT coalesce(min(pid)::text, '') FROM pg_stat_progress_vacuum WHERE relid = '` + table + `'::regclass`)
	}
	// A vacuum of these tables takes about an hour.
	for _, table := range []string{"emails", "others"} {
		s.exec(`CREATE TABLE ` + table + ` (id integer) WITH (fillfactor = 10, autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)`)
		s.exec(`INSERT INTO ` + table + ` SELECT generate_series(1, 200000); SELECT pg_stat_force_next_flush()`)
		testwait.Until(t, func() bool { return vacuumOf(table) != "" }, "autovacuum works on %s", table)
	}
	other := vacuumOf("others")

	require.NoError(t, <-s.start(t.Context(), inTransaction+"ALTER TABLE emails ADD COLUMN note text;").done)
	require.Equal(t, other, vacuumOf("others"), "the vacuum of another table goes on")
}
