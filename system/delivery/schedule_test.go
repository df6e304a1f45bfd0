package delivery

import (
	"fmt"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/testkit/explaintest"
)

// fillWithReminders stores reminders that fell due one after the other in the last hour.
func fillWithReminders(tb testing.TB, pool *pgxpool.Pool, count int) {
	tb.Helper()
	_, err := pool.Exec(tb.Context(), `
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation,
  attempt_limit, send_after, scheduled, created_at)
SELECT lpad(to_hex(i), 32, '0')::uuid, 'request:r' || i, '', 'request:r' || i, 'TRANSACTIONAL', 'EMAIL', 'guest' || i || '@example.com',
  '{}', 'PENDING', 1, 3, now() - interval '1 hour' + i * interval '1 ms', true, now() - interval '1 day'
FROM generate_series(1, $1::int) i`, count)
	require.NoError(tb, err)
	_, err = pool.Exec(tb.Context(), `ANALYZE notifications`)
	require.NoError(tb, err)
}

func requestReceipt(tb testing.TB, s *Store, key string) {
	tb.Helper()
	_, err := s.Requests().Request(tb.Context(), contract.Request{Key: key, To: "buyer@example.com", Template: "receipt"}, false)
	require.NoError(tb, err)
}

func TestARoundReadsNoHeldReminder(t *testing.T) {
	t.Parallel()
	const reminders = 20_000
	b := newBench(t, AtLeastOnce)
	fillWithReminders(t, b.pool, reminders)
	for i := range batch {
		requestReceipt(t, b.Store, fmt.Sprint("receipt", i))
	}
	e := explaintest.New(t, b.begin(), "held reminders", reminders)
	s := New(nil, b.cfg).over(e)
	round := func(dueBy time.Time, limit int) (keys []string) {
		rows, err := s.Sweeps().ScheduledBy(t.Context(), contract.Transactional, limit, dueBy)
		require.NoError(t, err)
		for _, r := range rows {
			keys = append(keys, r.DedupeKey)
		}
		return keys
	}
	second, err := b.ByKey(t.Context(), "request:r2")
	require.NoError(t, err)

	require.Equal(t, []string{"request:receipt0"}, round(time.Time{}, 1))
	require.Equal(t, []string{"request:r1", "request:r2", "request:receipt1"}, round(*second.SendAfter, 3))
	require.Len(t, round(*second.SendAfter, batch), batch-2)
	e.Check(func(string) int64 { return 5 * batch })
}

func TestClaimableRequestsReadNoReminder(t *testing.T) {
	t.Parallel()
	const reminders = 20_000
	b := newBench(t, AtLeastOnce)
	fillWithReminders(t, b.pool, reminders)
	requestReceipt(t, b.Store, "receipt")
	e := explaintest.New(t, b.begin(), "due reminders", reminders)
	s := New(nil, b.cfg).over(e)
	rows := must(s.Attempts().ClaimableRequests(t.Context(), map[contract.MailType]int{contract.Transactional: batch}, nil))(t)
	require.Len(t, rows, 1)
	require.Equal(t, "buyer@example.com", rows[0].Recipient)
	e.Check(func(string) int64 { return batch })
}

// BenchmarkReceiptBesideHeldReminders takes receipts from their request to SENT, in turn in a table without reminders
// and in one with 500,000 that are held. It reports how many times as long the latter take.
func BenchmarkReceiptBesideHeldReminders(b *testing.B) {
	cfg := testConfig(AtLeastOnce)
	cfg.Policies[contract.Transactional] = AtLeastOnce
	full := newDatabase(b)
	fillWithReminders(b, full, 500_000)
	alone := New(newDatabase(b), cfg)
	beside := New(full, cfg)
	var timeAlone, timeBeside time.Duration
	for b.Loop() {
		timeAlone += timeReceipt(b, alone)
		timeBeside += timeReceipt(b, beside)
	}
	ratio := timeBeside.Seconds() / timeAlone.Seconds()
	b.ReportMetric(1000*timeAlone.Seconds()/float64(b.N), "ms/alone")
	b.ReportMetric(1000*timeBeside.Seconds()/float64(b.N), "ms/beside")
	b.ReportMetric(ratio, "ratio")
	require.LessOrEqual(b, ratio, 2.0)
}

func timeReceipt(b *testing.B, s *Store) time.Duration {
	ctx := b.Context()
	began := time.Now()
	requestReceipt(b, s, uuid.New().String())
	rows, err := s.Sweeps().ScheduledBy(ctx, contract.Transactional, 500, time.Time{})
	require.NoError(b, err)
	require.Len(b, rows, 1)
	id := rows[0].ID
	require.NoError(b, s.Intake().MarkPublished(ctx, []uuid.UUID{id}))
	claim, err := s.Attempts().Claim(ctx, id, uuid.New())
	require.NoError(b, err)
	_, err = s.Attempts().StoreRendered(ctx, id, claim.Token, []byte("mail"))
	require.NoError(b, err)
	_, err = s.Attempts().Accepted(ctx, id, claim.Token, "250")
	require.NoError(b, err)
	return time.Since(began)
}
