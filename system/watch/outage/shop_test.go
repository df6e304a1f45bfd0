package outage

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/migrations"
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

const (
	policyDown  = "transient at rcpt: 451 4.3.5: Server configuration problem"
	mailboxFull = "transient at rcpt: 452 4.2.2: Mailbox full"
	noSuchUser  = "permanent at rcpt: 550 5.1.1: User unknown"
	refused     = "transient at connect: connection refused"
)

// shop has the tables and the watch of a service. The test does the workers' part, and moves the time.
type shop struct {
	t      *testing.T
	db     *pgxpool.Pool
	store  *delivery.Store
	kind   contract.MailType // of the next email
	watch  *Watch
	alerts *alerts.Raiser
}

func newDatabase(t *testing.T) *pgxpool.Pool {
	t.Helper()
	db, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return db
}

// newShop empties the tables, so that the cases of a test can share a database.
func newShop(t *testing.T, db *pgxpool.Pool) *shop {
	t.Helper()
	store := delivery.New(db, delivery.Config{Lease: time.Hour, RetryDelays: []time.Duration{time.Microsecond}, MaxAttempts: 100})
	s := &shop{t: t, db: db, store: store, kind: contract.TicketConfirmation}
	s.exec(`DELETE FROM notifications; DELETE FROM alerts`)
	s.restart()
	return s
}

func (s *shop) restart() {
	s.watch = &Watch{DB: s.db, SharedWithMarketing: true}
	s.alerts = alerts.New(s.watch.Filter(s.store.Incidents()), slog.New(slog.DiscardHandler), metrics.New(), "")
}

func (s *shop) exec(sql string, args ...any) {
	s.t.Helper()
	_, err := s.db.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err)
}

// pass lets time pass, by setting back all that is stored or remembered. The watch looks before and after.
func (s *shop) pass(d time.Duration) {
	s.t.Helper()
	s.look()
	s.setBack(d)
	s.look()
}

func (s *shop) setBack(d time.Duration) {
	s.t.Helper()
	s.exec(`UPDATE notifications SET changed_at = changed_at - $1::interval, sent_at = sent_at - $1::interval,
		first_claimed_at = first_claimed_at - $1::interval, locked_until = locked_until - $1::interval`, d)
	s.exec(`UPDATE failed_attempts SET ended_at = ended_at - $1::interval`, d)
	s.exec(`UPDATE alerts SET created_at = created_at - $1::interval, incident = incident || 'earlier'`, d)
	h := &s.watch.history
	for _, at := range []*time.Time{&h.readUntil, &h.acceptedAt, &h.last.At} {
		if !at.IsZero() {
			*at = at.Add(-d)
		}
	}
	for recipient, at := range h.failedAt {
		h.failedAt[recipient] = at.Add(-d)
	}
}

func (s *shop) look() {
	s.t.Helper()
	require.NoError(s.t, s.watch.round(s.t.Context(), s.alerts.Raise))
}

// email stores an email to name@example.test.
func (s *shop) email(name string) uuid.UUID {
	s.t.Helper()
	key := uuid.New().String()
	rows, err := s.store.Intake().Insert(s.t.Context(), []delivery.NewRow{{
		DedupeKey: key, EventID: key, Type: s.kind, Channel: s.kind.Channel(), Recipient: name + "@example.test", Generation: 1,
	}})
	require.NoError(s.t, err)
	return rows[0].ID
}

func (s *shop) claim(id uuid.UUID) (token int64) {
	s.t.Helper()
	claim, err := s.store.Attempts().Claim(s.t.Context(), id, uuid.New())
	require.NoError(s.t, err)
	require.NotNil(s.t, claim.Row)
	return claim.Row.Token
}

// attempt ends with a reply of a class that package provider names, or is accepted with "".
func (s *shop) attempt(id uuid.UUID, reply string) {
	s.t.Helper()
	ctx, token := s.t.Context(), s.claim(id)
	var err error
	switch {
	case reply == "":
		_, err = s.store.Attempts().Accepted(ctx, id, token, "id")
	case strings.HasPrefix(reply, "permanent at "):
		_, err = s.store.Attempts().Permanent(ctx, id, token, delivery.Refusal{Err: reply})
	default:
		_, err = s.store.Attempts().Transient(ctx, id, token, delivery.Refusal{Err: reply, Free: reply == refused})
	}
	require.NoError(s.t, err)
}

// fail makes one failed attempt for a new email to each name.
func (s *shop) fail(reply string, names ...string) (ids []uuid.UUID) {
	s.t.Helper()
	for _, name := range names {
		id := s.email(name)
		s.attempt(id, reply)
		ids = append(ids, id)
	}
	return ids
}

func (s *shop) accept() {
	s.t.Helper()
	s.attempt(s.email("lucky"), "")
}

func (s *shop) raise(kind alerts.Kind, subject string) {
	s.t.Helper()
	require.NoError(s.t, s.alerts.Raise(s.t.Context(), alerts.Alert{Kind: kind, Subject: subject, Occurrence: "1"}))
}

// stored returns a column of all alerts, the oldest first.
func (s *shop) stored(column string) []string {
	s.t.Helper()
	values, err := queryValue[[]string](s.t.Context(), s.db, `SELECT ARRAY(SELECT `+column+` FROM alerts ORDER BY id)`)
	require.NoError(s.t, err)
	return values
}

func (s *shop) current() *Outage {
	s.t.Helper()
	outage, err := s.watch.Current(s.t.Context(), s.db)
	require.NoError(s.t, err)
	return outage
}
