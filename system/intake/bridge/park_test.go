package bridge

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/migrations"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	os.Exit(m.Run())
}

// A synchronous standby that is down, or a slow disk, lets every commit wait. Reads and
// rollbacks are as fast as ever.
func TestCommitsThatHangParkNothing(t *testing.T) {
	pool := newPool(t)
	standby := func(name string) {
		exec(t, pool, "ALTER SYSTEM SET synchronous_standby_names = '"+name+"'")
		exec(t, pool, "SELECT pg_reload_conf()")
	}
	standby("nobody")
	require.Equal(t, delivery.Cancelled, processAfterRepair(t, pool, event(t, 1, contract.BookingCancelled, "b1"), func() { standby("") }))
}

// On a full disk, small rows still find room in the last pages.
func TestFullDiskParksNothing(t *testing.T) {
	var old syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old))
	limit := syscall.Rlimit{Cur: 16 << 20, Max: old.Max} // a file of the write-ahead log must fit
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit))
	pool := newPool(t) // its server inherits the limit
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old))
	for _, rows := range []int{1000, 10, 1} {
		for full := error(nil); full == nil; {
			_, full = pool.Exec(t.Context(), `
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit)
SELECT id, id, '', id, 'TICKET_CONFIRMATION', 'EMAIL', 'a', jsonb_build_object('name', repeat('x', 900)), 'DEAD', 1, 4
FROM (SELECT gen_random_uuid() AS id FROM generate_series(1, $1)) AS new`, rows)
			if full != nil {
				require.ErrorContains(t, full, "could not extend file")
			}
		}
	}
	long := func(e *contract.Event) { e.Data.Name = strings.Repeat("x", 900) }
	require.Equal(t, delivery.Pending, processAfterRepair(t, pool, event(t, 1, contract.BookingConfirmed, "b1", long), func() {
		exec(t, pool, "TRUNCATE notifications CASCADE")
	}))
}

func newPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	url := teststack.LocalPostgres(t, nil).NewDatabase(t)
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	require.NoError(t, migrations.Up(t.Context(), pool))
	require.NoError(t, parked.Migrate(t.Context(), url))
	return pool
}

func exec(t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	_, err := pool.Exec(t.Context(), sql)
	require.NoError(t, err)
}

// processAfterRepair processes a record about booking b1 while it fails again and again, until
// repair was called. It returns the state of the email, and fails if the record was parked.
func processAfterRepair(t *testing.T, pool *pgxpool.Pool, r *kgo.Record, repair func()) delivery.Status {
	t.Helper()
	const limit = 300 * time.Millisecond
	log, store := slog.New(slog.DiscardHandler), delivery.New(pool, delivery.Config{MaxAttempts: 4})
	quick := retry.Retrier{Backoff: retry.Backoff{First: time.Millisecond, Max: time.Millisecond}, Log: log}
	b := New(Config{
		Store: store.Intake(), Parker: Holds{Pool: pool}, Alerts: newWorld(), Metrics: metrics.New(), Log: log, Retry: quick,
		StaleAfter: 1e6 * time.Hour, Timeout: limit, CancelEach: store.Intake().CancelEach, MarkWaiting: store.Intake().MarkWaiting,
	})
	var tries, parked atomic.Int32
	h := kafka.Handler{
		Handle: func(ctx context.Context, r []*kgo.Record) error { tries.Add(1); return b.Handle(ctx, r) },
		Works: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			return Works(ctx, pool, store)
		},
		Park: func(ctx context.Context, r *kgo.Record, reason string) error {
			parked.Add(1)
			return b.Park(ctx, r, reason)
		},
		Retry: quick,
	}
	done := make(chan error, 1)
	go func() { done <- h.Process(t.Context(), []*kgo.Record{r}) }()
	require.Eventually(t, func() bool { return tries.Load() > 15 || parked.Load() > 0 }, 3*time.Minute, 10*time.Millisecond)
	repair()
	require.NoError(t, <-done)
	require.Zero(t, parked.Load(), "the event is innocent")
	row, err := store.ByKey(t.Context(), "ticket:b1")
	require.NoError(t, err)
	return row.Status
}
