package readiness

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/delivery/migrations"
	"mailproof/system/platform/pgsession"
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

func connect(t *testing.T, onError func()) *pgxpool.Pool {
	t.Helper()
	db, err := pgsession.WatchedPool(t.Context(), servers.NewDatabase(t), "readiness", 1, 0, onError)
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return db
}

func exec(t *testing.T, db *pgxpool.Pool, sql string) {
	t.Helper()
	_, err := db.Exec(t.Context(), sql)
	require.NoError(t, err)
}

func TestProcessesShareAnIncidentUntilItIsOver(t *testing.T) {
	t.Parallel()
	db := connect(t, func() {})
	share := func(instance string, subject Subject) string {
		occurrence, err := Store{db}.Share(t.Context(), Failure{Subject: subject, Instance: instance, Checks: []string{"bridge"}, Reason: "a\x00b"})
		require.NoError(t, err)
		return occurrence
	}
	share("notifyd-1", Events)
	exec(t, db, `UPDATE readiness_failures SET began_at = now() - interval '1 h'`)
	first := share("notifyd-1", Events)
	require.Equal(t, first, share("notifyd-2", Events))
	require.NotEqual(t, first, share("notifyd-2", RabbitMQ))

	exec(t, db, `UPDATE readiness_failures SET seen_at = now() - interval '61 s'`)
	require.NotEqual(t, first, share("notifyd-1", Events))
}

func TestAProcessShowsItsOwnFailuresAndThePresentOnesOfOthers(t *testing.T) {
	t.Parallel()
	db := connect(t, func() {})
	own := Failure{Subject: Postgres, Instance: "notifyd-1", Checks: []string{"database"}, Reason: "read-only"}
	other := Failure{Subject: Events, Instance: "notifyd-2", Checks: []string{"bridge"}, Reason: "no broker"}
	w := &Watch{Instance: "notifyd-1", failures: []Failure{own}}
	current := func(seenAt string, reports ...Failure) []Failure {
		for _, f := range reports {
			_, err := Store{db}.Share(t.Context(), f)
			require.NoError(t, err)
		}
		exec(t, db, `UPDATE readiness_failures SET seen_at = `+seenAt)
		failures, err := w.Current(t.Context(), db)
		require.NoError(t, err)
		return failures
	}
	const fresh = `now() + '1 h'`
	repaired := Failure{Subject: RabbitMQ, Instance: "notifyd-1"}
	require.Equal(t, []Failure{own, other}, current(fresh, other, repaired, Failure{Subject: Postgres, Instance: "notifyd-2"}))
	require.Equal(t, []Failure{own}, current(`now() - interval '16 s'`), "the other process has recovered, or has stopped")
	require.Equal(t, []Failure{own}, current(fresh, Failure{Subject: Events}), "it was over before it was stored")
}

func TestAReadOnlyDatabaseIsNotReady(t *testing.T) {
	t.Parallel()
	var d Database
	db := connect(t, d.NoteRefusal)
	exec(t, db, `ALTER DATABASE `+pgx.Identifier{db.Config().ConnConfig.Database}.Sanitize()+` SET default_transaction_read_only = on`)
	db.Reset()
	require.ErrorContains(t, d.Check(t.Context(), db, nil), "read-only")
}

func TestTheCheckWritesOnlyFromARefusalUntilAWriteSucceeds(t *testing.T) {
	t.Parallel()
	var d Database
	db := connect(t, d.NoteRefusal)
	exec(t, db, `CREATE TABLE disk (free integer CONSTRAINT disk_is_full CHECK (false))`)
	writes := 0
	write := func(ctx context.Context) error {
		writes++
		_, err := db.Exec(ctx, `INSERT INTO disk VALUES (1)`)
		return err
	}
	require.NoError(t, d.Check(t.Context(), db, write))
	require.Zero(t, writes)

	require.Error(t, write(t.Context()), "the service's own statement")
	for range 2 {
		require.ErrorContains(t, d.Check(t.Context(), db, write), "disk_is_full")
	}

	exec(t, db, `ALTER TABLE disk DROP CONSTRAINT disk_is_full`)
	writes = 0
	for range 2 {
		require.NoError(t, d.Check(t.Context(), db, write))
	}
	require.Equal(t, 1, writes)
}
