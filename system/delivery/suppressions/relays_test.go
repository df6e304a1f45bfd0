package suppressions

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/copies"
	"mailproof/system/delivery/migrations"
	"mailproof/system/delivery/retention"
	"mailproof/system/platform/metrics"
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

type fixture struct {
	Relays
	t      *testing.T
	store  *delivery.Store
	emails int
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	store := delivery.New(pool, delivery.Config{Lease: time.Hour, MaxAttempts: 3})
	raiser := alerts.New(store.Incidents(), slog.New(slog.DiscardHandler), metrics.New(), "")
	return &fixture{t: t, store: store, Relays: Relays{DB: pool, Program: "notifyd", Addrs: map[string]string{"": "relay.test:25"}, Raise: raiser.Raise}}
}

func (f *fixture) exec(sql string, args ...any) {
	f.t.Helper()
	_, err := f.DB.Exec(f.t.Context(), sql, args...)
	require.NoError(f.t, err)
}

func (f *fixture) count(from string) int {
	f.t.Helper()
	n, err := count(f.t.Context(), f.DB, "SELECT count(*) FROM "+from)
	require.NoError(f.t, err)
	return n
}

// next returns an email to a new address at one of so many domains. It is not stored.
func (f *fixture) next(domains int) delivery.Row {
	f.emails++
	return delivery.Row{ID: uuid.New(), Recipient: fmt.Sprintf("c%d@mail%d.test", f.emails, f.emails%domains)}
}

func (f *fixture) sending() delivery.Row {
	f.t.Helper()
	made, err := f.store.Intake().Insert(f.t.Context(), []delivery.NewRow{{
		DedupeKey: uuid.New().String(), BookingID: "b1", EventID: uuid.New().String(), Type: contract.TicketConfirmation, Channel: contract.Email,
		Recipient: f.next(5).Recipient, Generation: 1,
	}})
	require.NoError(f.t, err)
	claim, err := f.store.Attempts().Claim(f.t.Context(), made[0].ID, uuid.New())
	require.NoError(f.t, err)
	return *claim.Row
}

func (f *fixture) sent() delivery.Row {
	f.t.Helper()
	row := f.sending()
	_, err := f.store.Attempts().Accepted(f.t.Context(), row.ID, row.Token, "queued")
	require.NoError(f.t, err)
	return row
}

// reject lets the primary reject n emails on several connections at once, as several processes would.
func (f *fixture) reject(n, domains int) {
	f.t.Helper()
	var all errgroup.Group
	for range n {
		row := f.next(domains)
		all.Go(func() error { return f.Rejected(f.t.Context(), row) })
	}
	require.NoError(f.t, all.Wait())
}

func (f *fixture) expect(suppressed, alerts int) {
	f.t.Helper()
	require.Equal(f.t, []int{suppressed, alerts}, []int{f.count("suppressions"), f.count("alerts")}, "suppressions and alerts")
}

func TestARunLiftsItsOwnSuppressionsAndNoOther(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.reject(1, 5)
	f.sent()
	complainer := f.next(5)
	require.NoError(t, f.Rejected(t.Context(), complainer))
	_, err := f.store.Suppressions().Suppress(t.Context(), delivery.ReasonComplained, complainer.Recipient)
	require.NoError(t, err)
	require.NoError(t, f.Rejected(t.Context(), delivery.Row{Recipient: "c1@mail1.test"}), "it was dead before the run")
	require.NoError(t, f.Rejected(t.Context(), delivery.Row{Recipient: "gone@mail1.test", Provider: "backup"}))
	f.exec(`UPDATE notifications SET provider = 'backup' WHERE id = $1`, f.sent().ID)
	f.reject(runLength-2, 5)
	f.expect(runLength+1, 0)

	f.reject(1, 5)
	f.expect(3, 1)
	f.reject(20, 5)
	f.expect(3, 1)
	require.Equal(t, 1, f.count(`alerts WHERE dedupe_key = 'primary' AND details LIKE '%relay.test:25%notifyd dlq replay%lift --since%'`))

	f.sent()
	f.reject(1, 5)
	f.expect(4, 1)
	f.reject(runLength, 5)
	f.expect(3, 1)

	f.exec(`UPDATE rejection_runs SET first_at = first_at - interval '2 hours', last_at = last_at - interval '2 hours'`)
	f.reject(runLength, 5)
	f.expect(3, 2)
	require.NoError(t, retention.Purger{DB: f.DB, Retention: time.Hour, Timeout: time.Minute}.Round(t.Context()))
	require.Equal(t, 1, f.count("rejection_runs"))
}

func TestAReplayOfDeadAddressesAccusesNoRelay(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	replay := func(rows []delivery.Row) {
		for _, row := range rows {
			require.NoError(t, f.Rejected(t.Context(), row))
		}
	}
	var typos, victims []delivery.Row
	for range 2 * runLength {
		typo := f.next(5)
		require.NoError(t, f.Rejected(t.Context(), typo))
		f.sent()
		typos = append(typos, typo)
		victims = append(victims, f.next(5))
	}
	replay(typos)
	f.expect(len(typos), 0)

	// The relay breaks, and is still broken at the next replay.
	replay(victims)
	f.expect(len(typos), 1)
	f.sent()
	replay(slices.Concat(typos, victims))
	f.expect(len(typos), 1)
}

func TestARunNeedsSeveralDomains(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.reject(2*runLength, runDomains-1)
	f.expect(2*runLength, 0)
	require.NoError(t, f.Rejected(t.Context(), delivery.Row{Recipient: "anna@bücher.test"}))
	f.expect(0, 1)
}

func TestEachOfAThirdOfDeadAddressesIsSuppressed(t *testing.T) {
	t.Parallel()
	for name, good := range map[string]func(*fixture) delivery.Row{"a fast relay": (*fixture).sent, "a slow relay": (*fixture).sending} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			for range runLength + 5 {
				good(f)
				good(f)
				f.reject(1, 5)
			}
			f.expect(runLength+5, 0)
		})
	}
}

func TestBouncesCountInTheOrderOfTheirEmails(t *testing.T) {
	t.Parallel()
	const emails = 180
	for _, c := range []struct{ every, batch, suppressed, alerts int }{{1, 1, 0, 1}, {1, 7, 0, 1}, {3, 1, 60, 0}, {3, emails, 60, 0}} {
		t.Run(fmt.Sprintf("one in %d, sent in batches of %d", c.every, c.batch), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			var rows []delivery.Row
			for range emails {
				rows = append(rows, f.sent())
			}
			f.exec(`UPDATE notifications SET changed_at = now() + interval '1 ms' * ((substring(recipient FROM '\d+')::int - 1) / $1)`, c.batch)
			for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(emails) {
				if i%c.every == 0 {
					require.NoError(t, copies.WriteBounce(t.Context(), f.DB, copies.Copy{Email: rows[i].ID}))
					require.NoError(t, f.Rejected(t.Context(), rows[i]))
				}
			}
			f.expect(c.suppressed, c.alerts)
		})
	}
}

func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rows := explaintest.Rows(t, 5000)
	f.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, type, channel, recipient, payload, status, generation, attempt_limit, cancel_requested, changed_at)
		SELECT gen_random_uuid(), 'ticket:' || i, '', 'TICKET_CONFIRMATION', 'EMAIL', '', '{}', 'CANCELLED', 1, 1, true, now() - i * interval '1 second'
		FROM generate_series(1, $1::int) i`, rows)
	f.exec(`INSERT INTO bounced_copies SELECT id, '' FROM notifications;
		INSERT INTO suppressions SELECT md5(dedupe_key), '', false, 'bounced', changed_at, '', changed_at FROM notifications;
		INSERT INTO rejection_runs (provider, first_at, last_at, rejections, domains) SELECT '', changed_at, changed_at, 49, '{a,b}' FROM notifications;
		ANALYZE`)
	tx, err := f.DB.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	e := explaintest.New(t, tx, "delivery/suppressions", rows)
	e.Explain("rejected_address", sqlRejected, rejectedArgs(f.next(5))...)
	e.Explain("purge_rejection_runs", retention.SQLRejectionRuns, time.Minute, 5)
	e.Explain("page_of_suppressions", sqlPage, "", 5)
	e.Explain("lift_bounces", sqlLiftBounces, []string{"0"})
	e.Explain("write_address_report", sqlWriteAddressReport, []byte("digest"))
	e.Check(func(string) int64 { return 20 })
}
