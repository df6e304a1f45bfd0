package notifyd

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/intake/bridge"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/render"
	"mailproof/system/wiring"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	return Migrate(ctx, config.Config{Settings: wiring.Settings{DatabaseURL: url, Pool: 4}}, slog.New(slog.DiscardHandler))
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// broker accepts every message.
type broker struct{ published atomic.Int64 }

func (s *operated) published() int { return int(s.messages.Broker.(*broker).published.Load()) }

func (b *broker) Publish(_ context.Context, msgs []amqp.Message) []error {
	b.published.Add(int64(len(msgs)))
	return make([]error, len(msgs))
}

// newOperated makes a service as far as the commands for operators need it.
func newOperated(t *testing.T) *operated {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	m, log := metrics.New(), slog.New(slog.DiscardHandler)
	const limit = 20 * time.Second
	cfg := config.Config{
		Settings:       wiring.Settings{StatementTimeout: limit, Retention: 8 * 24 * time.Hour},
		ConfirmTimeout: limit,
		StaleAfter:     24 * time.Hour,
	}
	c := &connections{
		process: process{cfg: cfg, log: log, metrics: m, retry: retrier(log, m, limit)},
		pool:    pool, store: delivery.New(pool, delivery.Config{MaxAttempts: 4}),
		messages: wakeup.Publisher{Broker: &broker{}, Backoff: retry.Default(), Log: log, Count: m},
	}
	return &operated{connections: c, bridgePool: pool}
}

// operated is what an intake is made of. A test may change it between two calls.
type operated struct {
	*connections
	bridgePool *pgxpool.Pool
	templates  *render.Templates
}

func (s *operated) intake() *intake { return newIntake(s.connections, s.bridgePool, s.templates) }

func (s *operated) insert(t *testing.T, booking string, stale bool) {
	t.Helper()
	_, err := s.store.Intake().Insert(t.Context(), []delivery.NewRow{{
		DedupeKey: contract.TicketKey(booking, 1), BookingID: booking, EventID: uuid.New().String(), Type: contract.TicketConfirmation,
		Channel: contract.Email, Recipient: "a@example.test", Payload: []byte("{}"), Generation: 1, Stale: stale,
	}})
	require.NoError(t, err)
}

// "replayed" would be a lie for an email that is not sent. After the retention, the email may
// have been sent or cancelled, and nothing here says so.
func TestConfirmationsThatAreNotReplayed(t *testing.T) {
	t.Parallel()
	s := newOperated(t)
	s.insert(t, "expired", true)
	const day = 24 * time.Hour
	for booking, c := range map[string]struct {
		kind   contract.EventType
		age    time.Duration
		reason string
		state  delivery.Status
	}{
		"stale":     {contract.BookingConfirmed, 7 * day, "", delivery.Pending},
		"old":       {contract.BookingConfirmed, 9 * day, "bookingd re-emit old", ""},
		"expired":   {contract.BookingConfirmed, 2 * day, "notifyd send-again ticket:expired", delivery.Expired},
		"cancelled": {contract.BookingCancelled, 9 * day, "", delivery.Cancelled},
	} {
		key := contract.TicketKey(booking, 1)
		body, err := json.Marshal(contract.Event{
			EventID: uuid.New().String(), EventType: c.kind, Version: 1, OccurredAt: time.Now().Add(-c.age),
			BookingID: booking, Generation: 1, DedupeKey: key, Data: contract.EventData{Recipient: "a@example.test"},
		})
		require.NoError(t, err)
		err = s.intake().parked().replay(t.Context(), &kgo.Record{Value: body})
		if c.reason == "" {
			require.NoError(t, err, booking)
		} else {
			require.ErrorContains(t, err, c.reason, booking)
		}
		row, err := s.store.ByKey(t.Context(), key)
		if c.state == "" {
			require.ErrorIs(t, err, delivery.ErrNoRow, booking)
			continue
		}
		require.NoError(t, err, booking)
		require.Equal(t, c.state, row.Status, booking)
	}
}

// An email that waits for a decision waits for ever if its parked event is gone.
func TestEmailWaitsOnlyWhileItsCancellationIsParked(t *testing.T) {
	t.Parallel()
	s := newOperated(t)
	holds := bridge.Holds{Pool: s.pool}
	for i, booking := range []string{"kept", "gone", "left"} {
		s.insert(t, booking, false)
		require.NoError(t, holds.Park(t.Context(), parked.Event{Topic: "t", Offset: int64(i), BookingID: booking, Generation: 1}))
	}
	_, err := s.pool.Exec(t.Context(), `UPDATE notifications SET send_after = '2200-01-01Z'`) // as earlier releases hold them
	require.NoError(t, err)
	held := func() (bookings []string) {
		t.Helper()
		require.NoError(t, holds.HoldRest(t.Context()))
		require.NoError(t, s.pool.QueryRow(t.Context(), `SELECT array_agg(booking_id ORDER BY booking_id) FROM notifications WHERE send_after > now()`).Scan(&bookings))
		return bookings
	}
	require.Equal(t, []string{"gone", "kept", "left"}, held())
	_, err = s.pool.Exec(t.Context(), `DELETE FROM parked_events WHERE booking_id <> 'kept'`)
	require.NoError(t, err)
	_, err = s.pool.Exec(t.Context(), `UPDATE notifications SET status = 'SENDING', locked_until = now() - interval '1 s' WHERE booking_id = 'left'`)
	require.NoError(t, err)
	require.Equal(t, []string{"kept"}, held())
}

// Whoever repeats a request that made a second email sends a third one.
func TestSecondEmailIsNotAskedForTwice(t *testing.T) {
	t.Parallel()
	s := newOperated(t)
	s.insert(t, "unmarked", true)
	s.insert(t, "unanswered", true)
	_, err := s.pool.Exec(t.Context(), `
CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''no''; END';
CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW EXECUTE FUNCTION reject();
CREATE FUNCTION crash() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER crash AFTER INSERT ON notifications DEFERRABLE INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.booking_id = 'unanswered') EXECUTE FUNCTION crash()`)
	require.NoError(t, err)
	ask := func(booking string) (*dlq.Mail, error) {
		return operator(s.connections).SendAgain(t.Context(), dlq.Request{Key: contract.TicketKey(booking, 1), Actor: "anna", Why: "deleted"})
	}
	second, err := ask("unmarked")
	require.NoError(t, err)
	require.Equal(t, "ticket:unmarked:resend:1", second.DedupeKey)
	_, err = ask("unanswered")
	require.ErrorIs(t, err, dlq.ErrMayBeMade)
}

// Without it, the alert of an email that somebody found at the provider would stay for ever.
func TestOperatorSettlesAnUnknownEmail(t *testing.T) {
	t.Parallel()
	s := newOperated(t)
	s.insert(t, "b1", false)
	_, err := s.pool.Exec(t.Context(), `UPDATE notifications SET status = 'UNKNOWN', attempts = 1, unsettled = 1`)
	require.NoError(t, err)
	r := dlq.Request{Key: "ticket:b1", Actor: "anna", Why: "the provider has a copy"}
	_, err = operator(s.connections).Found(t.Context(), r)
	require.NoError(t, err)
	seen, err := operator(s.connections).Inspect(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, "SENT", seen.Status)
	require.Len(t, seen.Audit, 1)
	require.Equal(t, r.Why, seen.Audit[0].Reason)
	_, err = operator(s.connections).Found(t.Context(), r)
	require.ErrorIs(t, err, dlq.ErrInvalid, "it is not UNKNOWN any more")
}
