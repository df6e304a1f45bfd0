package targets_test

import (
	"context"
	"flag"
	"os/exec"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra/teststack"
	"mailproof/harness/targets"
)

var migrationRows = flag.Int("rows", 1_000_000, "rows of each large table in BenchmarkMigration")

// These statements write $1 rows like those of tickets that were sent.
const (
	ticketPayload = `jsonb_build_object('booking_id', gen_random_uuid(), 'text', repeat(md5(n::text), 10))`
	writeEvents   = `
INSERT INTO outbox (event_id, topic, key, event_type, payload, published_at)
SELECT gen_random_uuid(), 'events', gen_random_uuid(), 'BookingConfirmed', ` + ticketPayload + `, now() FROM generate_series(1, $1::int) n`
	writeEmails = `
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempts, attempt_limit, sent_at)
SELECT gen_random_uuid(), 'ticket:' || gen_random_uuid(), gen_random_uuid(), gen_random_uuid(), 'TICKET_CONFIRMATION', 'EMAIL',
       n || '@customers.test', ` + ticketPayload + `, 'SENT', 1, 1, 4, now() FROM generate_series(1, $1::int) n`
)

// BenchmarkMigration measures how long today's migrations block tickets, on the full tables of
// the first release. A client writes what one ticket writes, a hundred times a second. The figures
// are its longest write during the migration, and during as long a time after it.
func BenchmarkMigration(b *testing.B) {
	first := targets.Releases()[0]
	if err := targets.CheckRelease(b.Context(), first); err != nil {
		b.Skip(err)
	}
	old, err := targets.BuildRelease(b.Context(), first)
	require.NoError(b, err)
	today, err := targets.Build(b.Context(), targets.BuildConfig{Dir: b.TempDir()})
	require.NoError(b, err)
	postgres := teststack.LocalPostgres(b, nil)
	b.Run("bookingd", func(b *testing.B) { measureMigration(b, postgres, old.Bookingd, today.Bookingd, writeEvents) })
	b.Run("notifyd", func(b *testing.B) {
		measureMigration(b, postgres, old.Notifyd, today.Notifyd, writeEmails, writeEvents)
	})
}

func measureMigration(b *testing.B, postgres *teststack.Shared, old, today string, writes ...string) {
	var blocked, after time.Duration
	for range b.N {
		b.StopTimer()
		url := postgres.EmptyDatabase(b)
		require.NoError(b, migrate(b, old, url))
		conn, err := pgx.Connect(b.Context(), url)
		require.NoError(b, err)
		require.NoError(b, write(b.Context(), conn, *migrationRows, writes))
		for _, rest := range []string{"VACUUM ANALYZE", "CHECKPOINT"} {
			_, err = conn.Exec(b.Context(), rest)
			require.NoError(b, err)
		}
		b.StartTimer()
		began := time.Now()
		blocked = max(blocked, longestWrite(b, conn, writes, func() error { return migrate(b, today, url) }))
		took := time.Since(began)
		b.StopTimer()
		after = max(after, longestWrite(b, conn, writes, func() error { time.Sleep(took); return nil }))
		require.NoError(b, conn.Close(b.Context()))
	}
	b.ReportMetric(float64(blocked.Microseconds())/1e3, "ms-longest-write")
	b.ReportMetric(float64(after.Microseconds())/1e3, "ms-longest-write-after")
}

// migrate runs a service's command. It connects to Postgres only.
func migrate(b *testing.B, program, url string) error {
	cmd := exec.CommandContext(b.Context(), program, "migrate")
	cmd.Env = []string{
		"BOOKINGD_DATABASE_URL=" + url, "NOTIFYD_DATABASE_URL=" + url,
		"NOTIFYD_AMQP_URLS=amqp://unused.test", "NOTIFYD_KAFKA_BROKERS=unused.test:9092", "NOTIFYD_SMTP_ADDR=unused.test:25",
	}
	cmd.Stderr = b.Output()
	return cmd.Run()
}

func write(ctx context.Context, conn *pgx.Conn, rows int, statements []string) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		for _, sql := range statements {
			if _, err := tx.Exec(ctx, sql, rows); err != nil {
				return err
			}
		}
		return nil
	})
}

func longestWrite(b *testing.B, conn *pgx.Conn, writes []string, during func() error) (longest time.Duration) {
	group, running := errgroup.WithContext(b.Context())
	group.Go(func() error {
		for ; running.Err() == nil; time.Sleep(10 * time.Millisecond) {
			began := time.Now()
			if err := write(b.Context(), conn, 1, writes); err != nil {
				return err
			}
			longest = max(longest, time.Since(began))
		}
		return nil
	})
	group.Go(func() error {
		if err := during(); err != nil {
			return err
		}
		return context.Canceled // ends the writes
	})
	require.ErrorIs(b, group.Wait(), context.Canceled)
	return longest
}
