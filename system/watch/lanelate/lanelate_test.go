package lanelate

import (
	"context"
	"os"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/migrations"
	"mailproof/system/platform/pgsession"
	"mailproof/system/testkit/explaintest"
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

// The times of the tests are multiples of step, which is much longer than a test takes.
const (
	step       = 10 * time.Minute
	retryDelay = 2 * step
	later      = `now() + '1 h'`
	earlier    = `now() - interval '10 min'`
)

// shop has rows, and moves them with the statements of the workers.
type shop struct {
	t     *testing.T
	db    *pgxpool.Pool
	store *delivery.Store
}

func newShop(t *testing.T) shop {
	t.Helper()
	db, err := pgsession.Pool(t.Context(), servers.NewDatabase(t), "overdue", 2, 0)
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return shop{t, db, delivery.New(db, delivery.Config{
		MaxAttempts: 4, Lease: time.Hour, RetryDelays: []time.Duration{retryDelay},
		Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.AtLeastOnce},
	})}
}

func (s shop) exec(sql string, args ...any) {
	s.t.Helper()
	_, err := s.db.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err, sql)
}

// add stores a message that was requested an hour ago.
func (s shop) add(key string, t contract.MailType) uuid.UUID {
	s.t.Helper()
	made, err := s.store.Intake().Insert(s.t.Context(), []delivery.NewRow{{
		DedupeKey: key, BookingID: key, EventID: key, Type: t, Channel: t.Channel(), Recipient: "a@example.test", Generation: 1,
	}})
	require.NoError(s.t, err)
	s.exec(`UPDATE notifications SET created_at = now() - interval '1 h' WHERE dedupe_key = $1`, key)
	return made[0].ID
}

func (s shop) pass(d time.Duration) {
	s.t.Helper()
	s.exec(`UPDATE notifications SET created_at = created_at - $1::interval, next_attempt_at = next_attempt_at - $1::interval`, d)
}

// claim returns the token.
func (s shop) claim(id uuid.UUID) (token int64) {
	s.t.Helper()
	_, err := s.store.Attempts().Claim(s.t.Context(), id, uuid.New())
	require.NoError(s.t, err)
	require.NoError(s.t, s.db.QueryRow(s.t.Context(), `SELECT token FROM notifications WHERE id = $1 AND status = 'SENDING'`, id).Scan(&token))
	return token
}

func (s shop) applied(out delivery.Outcome, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
	require.True(s.t, out.Applied)
}

func (s shop) wait(t contract.MailType) time.Duration {
	s.t.Helper()
	waits, err := Postgres{s.db}.LongestWaits(s.t.Context())
	require.NoError(s.t, err)
	require.Len(s.t, waits, len(Lanes()))
	return waits[t].Round(step)
}

func TestWhichMessagesCount(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for name, c := range map[string]struct {
		set  string
		want time.Duration
	}{
		"it is due":                          {`status = 'PENDING'`, time.Hour},
		"it is unanswered":                   {`status = 'SENDING', attempts = 2, locked_until = ` + later, time.Hour},
		"it fell due, and is not released":   {`send_after = ` + earlier, step},
		"its send_after was past already":    {`send_after = now() - interval '1 day'`, time.Hour},
		"it is scheduled":                    {`send_after = ` + later, 0},
		"it has expired":                     {`expires_at = ` + earlier, 0},
		"it has expired after a failure":     {`status = 'FAILED', expires_at = ` + earlier, 0},
		"it is dead":                         {`status = 'DEAD'`, 0},
		"its booking is cancelled":           {`booking_id = 'cancelled'`, 0},
		"a cancellation holds it":            {`booking_id = 'held'`, 0},
		"a cancellation holds its retry":     {`booking_id = 'held', status = 'FAILED'`, 0},
		"postponed before the migration":     {`status = 'FAILED', next_attempt_at = ` + later, time.Hour},
		"unanswered before the migration":    {`status = 'FAILED', attempts = 1, unsettled = 1, next_attempt_at = ` + later, time.Hour},
		"refused before the migration":       {`status = 'FAILED', attempts = 1, next_attempt_at = ` + later, 0},
		"refused before the migration, due":  {`status = 'FAILED', attempts = 1, next_attempt_at = ` + earlier, time.Hour},
		"replayed before the migration, due": {`token = 1, attempts = 1, next_attempt_at = ` + earlier, time.Hour},
	} {
		s.exec(`TRUNCATE notifications, cancelled_bookings, cancellation_holds CASCADE;
			INSERT INTO cancelled_bookings (booking_id, generation) VALUES ('cancelled', 1);
			INSERT INTO cancellation_holds (subject, source, generation, parked) VALUES ('booking:held', '', 1, true)`)
		for _, mailType := range contract.MailTypes() {
			s.add(mailType.Lane(), mailType)
		}
		s.exec(`UPDATE notifications SET ` + c.set + `; UPDATE notifications SET delay_counts = NULL`)
		for _, lane := range Lanes() {
			require.Equal(t, c.want, s.wait(lane.Type), "%s: %s", lane.Type, name)
		}
		require.Zero(t, s.wait(contract.Marketing), name)
	}
}

func TestTheLongestWaitOfEachLaneIsFound(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for _, key := range []string{"held", "stored late", "longest", "recent"} {
		s.add(key, contract.Transactional)
	}
	s.add("sms", contract.TextMessage)
	s.exec(`INSERT INTO cancellation_holds (subject, source, generation, parked) VALUES ('booking:held', '', 1, true);
		UPDATE notifications SET created_at = now() - interval '2 days' WHERE dedupe_key = 'held';
		UPDATE notifications SET created_at = now(), send_after = now() - interval '1 day' WHERE dedupe_key = 'stored late';
		UPDATE notifications SET created_at = ` + earlier + ` WHERE dedupe_key IN ('recent', 'sms')`)
	require.Equal(t, time.Hour, s.wait(contract.Transactional))
	require.Equal(t, step, s.wait(contract.TextMessage))
	require.Zero(t, s.wait(contract.TicketConfirmation))
}

func TestOnlyTheDelayAfterAClearFailureIsLeftOut(t *testing.T) {
	t.Parallel()
	const ticket = contract.TicketConfirmation
	s, ctx := newShop(t), t.Context()
	id := s.add("b1", ticket)

	s.applied(s.store.Attempts().Transient(ctx, id, s.claim(id), delivery.Refusal{Err: "452 mailbox full"}))
	require.Zero(t, s.wait(ticket), "during the retry delay")
	s.pass(retryDelay + step)
	require.Equal(t, 7*step, s.wait(ticket), "the retry is overdue")

	s.applied(s.store.Attempts().Transient(ctx, id, s.claim(id), delivery.Refusal{Err: "454 throttled", Free: true}))
	require.Equal(t, 7*step, s.wait(ticket), "a throttle after a clear failure")
	s.pass(retryDelay)
	require.Equal(t, 9*step, s.wait(ticket), "the throttle's delay counts")

	s.applied(s.store.Attempts().Ambiguous(ctx, id, s.claim(id), "no reply"))
	require.Equal(t, 9*step, s.wait(ticket), "it waits for evidence")
	s.pass(retryDelay)

	s.applied(s.store.Attempts().Transient(ctx, id, s.claim(id), delivery.Refusal{Err: "452 mailbox full"}))
	require.Zero(t, s.wait(ticket), "a clear failure after an unknown outcome")
	s.pass(retryDelay)
	s.claim(id)
	require.Equal(t, 11*step, s.wait(ticket), "all but the two retry delays")
}

func TestAReplayRestartsTheWait(t *testing.T) {
	t.Parallel()
	const ticket = contract.TicketConfirmation
	s, ctx := newShop(t), t.Context()
	id := s.add("b1", ticket)
	s.applied(s.store.Attempts().Permanent(ctx, id, s.claim(id), delivery.Refusal{Err: "554 rejected"}))
	s.pass(72 * time.Hour)

	s.applied(s.store.Resends().Replay(ctx, id, 3))
	require.Zero(t, s.wait(ticket))
	s.pass(step)
	require.Equal(t, step, s.wait(ticket))
	s.applied(s.store.Attempts().Transient(ctx, id, s.claim(id), delivery.Refusal{Err: "454 throttled", Free: true}))
	require.Equal(t, step, s.wait(ticket), "an attempt does not bring the earlier wait back")

	s.exec(`UPDATE notifications SET status = 'UNKNOWN', unsettled = 1, next_attempt_at = NULL`)
	s.applied(s.store.Outcomes().ProvenAbsent(ctx, id, 2))
	require.Zero(t, s.wait(ticket), "a proof that it was not sent is like a replay")
}

// "make plans" runs this with a million reminders.
func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	explainLook(t, explaintest.Rows(t, 50_000), "", true)
	explainLook(t, 20_000, ", with statistics from before the reminders", false)
}

func explainLook(t *testing.T, rows int, variant string, analyzeAgain bool) {
	t.Helper()
	const backlog, postponed = 5000, 20
	s := newShop(t)
	s.exec(`ALTER TABLE notifications SET (autovacuum_enabled = off)`)
	const insert = `
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit,
  token, created_at, send_after, next_attempt_at)
SELECT gen_random_uuid(), $1 || i, $1 || i, $1 || i, (ARRAY['TRANSACTIONAL', 'SMS', 'TICKET_CONFIRMATION'])[i % 3 + 1], 'EMAIL', 'a@example.test', '{}',
  $3, 1, 4, ($3 = 'FAILED')::integer, now() - interval '1 h', now() + $4::interval + i * $5::interval, now() + $6::interval + i * $5::interval
FROM generate_series(1, $2) AS i`
	s.exec(insert, "cancelled", backlog, "CANCELLED", -step, time.Duration(0), -step)
	s.exec(`ANALYZE`)
	s.exec(insert, "reminder", rows, "PENDING", time.Hour, time.Second, time.Hour)
	s.exec(insert, "due", backlog, "PENDING", -step, time.Duration(0), -step)
	s.exec(insert, "throttled", postponed, "FAILED", -2*step, time.Duration(0), 2*time.Hour)
	if analyzeAgain {
		s.exec(`ANALYZE`)
	}
	tx, err := s.db.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	e := explaintest.New(t, tx, "sending/lanelate", rows)
	e.Suffix(variant)

	waits, err := Postgres{e}.LongestWaits(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2*step, waits[contract.Transactional].Truncate(step))
	e.Check(func(string) int64 { return postponed + 2*int64(len(Lanes())) })
}
