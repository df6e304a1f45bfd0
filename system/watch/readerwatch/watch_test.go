package readerwatch

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/migrations"
	"mailproof/system/delivery/readerhealth"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/metrics"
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

// shop has a clock that only [shop.pass] moves: each of its statements sees the same time until then.
type shop struct {
	Watch
	t        *testing.T
	registry *prometheus.Registry
}

func newShop(t *testing.T) *shop {
	t.Parallel()
	config, err := pgxpool.ParseConfig(servers.NewDatabase(t))
	require.NoError(t, err)
	config.ConnConfig.RuntimeParams["search_path"] = "public, pg_catalog" // so the function below hides Postgres's own
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s := &shop{t: t, registry: prometheus.NewRegistry()}
	store := delivery.New(pool, delivery.Config{Lease: time.Hour, MaxAttempts: 3, RetryDelays: []time.Duration{time.Hour}})
	raiser := alerts.New(store.Incidents(), slog.New(slog.DiscardHandler), metrics.New(), "")
	s.Watch = Watch{DB: pool, Store: store, Raise: raiser.Raise, Gauges: NewGauges(s.registry), Timeout: time.Hour}
	s.exec(`CREATE TABLE test_clock AS SELECT now() + interval '1 day' AS at;
		CREATE FUNCTION statement_timestamp() RETURNS timestamptz LANGUAGE sql STABLE AS 'SELECT at FROM test_clock';
		ALTER TABLE log_reader ALTER started_at SET DEFAULT public.statement_timestamp(),
			ALTER checked_at SET DEFAULT public.statement_timestamp(), ALTER checked_since SET DEFAULT public.statement_timestamp()`)
	return s
}

func (s *shop) exec(sql string, args ...any) {
	s.t.Helper()
	_, err := s.DB.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err)
}

// pass moves the clock while nothing runs.
func (s *shop) pass(d time.Duration) { s.exec(`UPDATE test_clock SET at = at + $1::interval`, d) }

// The kinds of reader.
const (
	healthy = true
	blind   = false
)

// run makes rounds for a time, beside these readers.
func (s *shop) run(d time.Duration, readers ...bool) {
	s.t.Helper()
	for range d / Interval {
		s.pass(Interval)
		for _, findsEmails := range readers {
			require.NoError(s.t, readerhealth.Beat(s.t.Context(), s.DB, findsEmails))
		}
		require.NoError(s.t, s.Round(s.t.Context()))
	}
}

func (s *shop) retire() bool {
	retired, err := readerhealth.Retire(s.t.Context(), s.DB)
	require.NoError(s.t, err)
	return retired
}

func (s *shop) column(sql string, args ...any) []string {
	s.t.Helper()
	rows, _ := s.DB.Query(s.t.Context(), sql, args...)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(s.t, err)
	return texts
}

// readerAlerts lists the state of each alert about the reader, the oldest first.
func (s *shop) readerAlerts() string {
	return strings.Join(s.column(`SELECT CASE WHEN resolved_at IS NULL THEN 'open' ELSE 'resolved' END FROM alerts
		WHERE kind = 'log-reader-failing' ORDER BY id`), " ")
}

func (s *shop) alertedEmails() []string {
	return s.column(`SELECT dedupe_key FROM alerts WHERE kind = 'mail-unknown' ORDER BY dedupe_key`)
}

func (s *shop) gauges() string {
	families, err := s.registry.Gather()
	require.NoError(s.t, err)
	var all []string
	for _, family := range families {
		name := strings.TrimPrefix(family.GetName(), "notifyd_log_reader_")
		all = append(all, fmt.Sprint(name, "=", family.GetMetric()[0].GetGauge().GetValue()))
	}
	return strings.Join(all, " ")
}

// loseReply makes an UNKNOWN row. The provider "" is the primary.
func (s *shop) loseReply(key string, mailType contract.MailType, provider string) delivery.Row {
	s.t.Helper()
	ctx := s.t.Context()
	made, err := s.Store.Intake().Insert(ctx, []delivery.NewRow{{
		DedupeKey: key, EventID: key, Type: mailType, Channel: mailType.Channel(), Recipient: "ann@example.test", Generation: 1,
	}})
	require.NoError(s.t, err)
	claim, err := s.Store.Attempts().Claim(ctx, made[0].ID, uuid.New())
	require.NoError(s.t, err)
	_, err = s.Store.Attempts().FailOver(ctx, claim.Row.ID, claim.Row.Token, provider, "")
	require.NoError(s.t, err)
	out, err := s.Store.Attempts().Ambiguous(ctx, claim.Row.ID, claim.Row.Token, "no reply")
	require.NoError(s.t, err)
	require.Equal(s.t, delivery.Unknown, out.Row.Status)
	return out.Row
}

// raise raises the row's alert, as its worker does.
func (s *shop) raise(row delivery.Row) delivery.Row {
	require.NoError(s.t, s.Raise(s.t.Context(), dlq.Alert(alerts.MailUnknown, row)))
	return row
}

func (s *shop) unknownTicket(key string) delivery.Row {
	return s.raise(s.loseReply(key, contract.TicketConfirmation, ""))
}

func TestShopWithoutAReaderGetsNothing(t *testing.T) {
	s := newShop(t)
	s.loseReply("left to the sweeper", contract.TicketConfirmation, "")
	s.unknownTicket("at once")
	require.False(t, s.retire())
	s.run(3 * time.Minute)
	require.Empty(t, s.readerAlerts())
	require.Empty(t, s.gauges())
	require.Equal(t, []string{"at once"}, s.alertedEmails())
}

func TestDeadReaderRaisesOneAlertForEachFailure(t *testing.T) {
	s := newShop(t)
	s.run(time.Minute, healthy)
	require.Equal(t, "failing=0 finds_emails=1 heartbeat_age_seconds=0", s.gauges())
	s.run(time.Minute)
	require.Equal(t, "open", s.readerAlerts())
	require.Equal(t, "failing=1 finds_emails=1 heartbeat_age_seconds=60", s.gauges())
	require.Contains(t, s.column(`SELECT details FROM alerts`)[0], "no heartbeat for 1m0s")
	s.run(2*time.Minute, blind)
	require.Equal(t, "open", s.readerAlerts(), "a blind reader is no repair")

	s.run(Interval, healthy)
	require.Equal(t, "resolved", s.readerAlerts())
	require.Equal(t, "failing=0 finds_emails=1 heartbeat_age_seconds=0", s.gauges())
	s.run(time.Minute)
	require.Equal(t, "resolved open", s.readerAlerts())
}

func TestReaderThatIsBlindFromItsStartRaisesTheAlert(t *testing.T) {
	s := newShop(t)
	s.run(time.Minute, blind)
	require.Equal(t, "failing=0 finds_emails=0 heartbeat_age_seconds=0", s.gauges())
	s.run(Interval, blind)
	require.Equal(t, "open", s.readerAlerts())
	require.Contains(t, s.column(`SELECT details FROM alerts`)[0], "has not found")
}

func TestOneHealthyReaderIsEnough(t *testing.T) {
	s := newShop(t)
	s.run(2*time.Minute, healthy, blind)
	require.Empty(t, s.readerAlerts())
	require.Equal(t, "failing=0 finds_emails=1 heartbeat_age_seconds=0", s.gauges())
}

func TestRestartOfTheReaderRaisesNothing(t *testing.T) {
	s := newShop(t)
	s.run(time.Minute, healthy)
	s.run(45 * time.Second)
	s.run(10*time.Second, blind) // it reads the rotated files
	s.run(Interval, healthy)
	require.Empty(t, s.readerAlerts())
}

func TestOutageOfPostgresIsNotTheReadersFault(t *testing.T) {
	s := newShop(t)
	s.run(time.Minute, healthy)
	for _, outage := range []time.Duration{10 * time.Second, 50 * time.Second, time.Hour} {
		s.pass(outage)
		s.run(25 * time.Second) // the services reconnect first
		s.run(time.Minute, healthy)
		require.Empty(t, s.readerAlerts(), outage)
	}

	s.pass(time.Hour)
	s.run(35 * time.Second)
	require.Equal(t, "open", s.readerAlerts(), "the reader has not come back")
	s.exec(`ALTER TABLE log_reader ADD CONSTRAINT refuses_writes CHECK (false) NOT VALID`)
	require.Error(t, s.Round(t.Context()))
	require.Empty(t, s.gauges())
	s.exec(`ALTER TABLE log_reader DROP CONSTRAINT refuses_writes`)
	s.pass(time.Hour)
	s.run(Interval)
	require.Equal(t, "open", s.readerAlerts(), "an outage is no repair")
	require.Contains(t, s.gauges(), "failing=1")
}

func TestRetiredReaderIsNotExpectedUntilItsNextHeartbeat(t *testing.T) {
	s := newShop(t)
	s.run(2*time.Minute, blind)
	require.True(t, s.retire())
	require.False(t, s.retire())
	s.run(2 * time.Minute)
	require.Equal(t, "resolved", s.readerAlerts())
	require.Empty(t, s.gauges())

	s.run(time.Minute, blind)
	require.Equal(t, "resolved", s.readerAlerts())
	s.run(Interval, blind)
	require.Equal(t, "resolved open", s.readerAlerts())
}

func TestUnknownAlertWaitsOnlyForWhatTheReaderCanDecide(t *testing.T) {
	s := newShop(t)
	s.run(Interval, healthy)
	decided := s.unknownTicket("decided")
	s.unknownTicket("doubtful")
	s.raise(s.loseReply("backup", contract.TicketConfirmation, "backup"))
	s.raise(s.loseReply("sms", contract.TextMessage, ""))
	require.Equal(t, []string{"backup", "sms"}, s.alertedEmails())

	_, err := s.Store.Outcomes().Found(t.Context(), decided.ID, "found")
	require.NoError(t, err)
	s.raise(decided) // a slow worker
	s.run(100*time.Second, healthy)
	require.Equal(t, []string{"backup", "sms"}, s.alertedEmails())
	s.run(20*time.Second-2*Interval, healthy)
	require.Equal(t, []string{"backup", "doubtful", "sms"}, s.alertedEmails())
	s.run(time.Minute, healthy)
	require.Equal(t, []string{"backup", "doubtful", "sms"}, s.alertedEmails(), "each alert is raised once")
}

func TestNoWaitingAlertIsLost(t *testing.T) {
	for name, then := range map[string]func(*shop){
		"the reader dies":       func(s *shop) { s.run(time.Minute) },
		"the reader goes blind": func(s *shop) { s.run(time.Minute, blind) },
		"the reader is retired": func(s *shop) {
			s.retire()
			s.run(Interval)
		},
		"the services are down for a day": func(s *shop) {
			s.pass(24 * time.Hour)
			s.run(Interval, healthy)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			s.run(Interval, healthy)
			s.unknownTicket("ticket")
			require.Empty(t, s.alertedEmails())
			then(s)
			require.Equal(t, []string{"ticket"}, s.alertedEmails())
		})
	}
}

func TestOneRoundRaisesMoreAlertsThanABatch(t *testing.T) {
	s := newShop(t)
	s.run(Interval, healthy)
	s.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, unsettled)
		SELECT gen_random_uuid(), i, '', i, 'MARKETING', 'EMAIL', 'ann@example.test', '{}', 'UNKNOWN', 1, 1, 1 FROM generate_series(1, $1) i`, batchSize+1)
	s.run(Interval, healthy)
	require.Len(t, s.alertedEmails(), batchSize+1)
}

func TestEmailThatBecomesUnknownAgainGetsAnotherAlert(t *testing.T) {
	s := newShop(t)
	row := s.unknownTicket("ticket")
	s.run(Interval, healthy)
	s.exec(`UPDATE notifications SET version = version + 3, changed_at = statement_timestamp() WHERE id = $1`, row.ID)
	s.run(2*time.Minute, healthy)
	require.Equal(t, []string{"ticket", "ticket"}, s.alertedEmails())
}
