package notifyd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/intake/bridge"
	"mailproof/system/intake/request"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/kafka"
)

// invoices is a service with requests of the booking b1.
type invoices struct {
	*operated
	t *testing.T
}

func newInvoices(t *testing.T) invoices {
	s := newOperated(t)
	s.intake().requests = request.New(request.Config{
		Store: s.store, Pool: s.pool, Metrics: s.metrics, Log: s.log, Timeout: time.Minute,
	})
	return invoices{s, t}
}

func (s invoices) exec(sql string) {
	s.t.Helper()
	_, err := s.pool.Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}

func (s invoices) ask(key string, generation int, expired bool) delivery.Row {
	s.t.Helper()
	r := contract.Request{Key: key, To: "a@example.test", Template: "invoice", BookingID: "b1", Generation: generation}
	got, err := s.store.Requests().Request(s.t.Context(), r, expired)
	require.NoError(s.t, err)
	return got.Row
}

// claim returns the state in which a worker leaves the row.
func (s invoices) claim(r delivery.Row) delivery.Status {
	s.t.Helper()
	c, err := s.store.Attempts().Claim(s.t.Context(), r.ID, uuid.New())
	require.NoError(s.t, err)
	return c.Status
}

func (s invoices) sendAgain(r delivery.Row) error {
	return pgx.BeginFunc(s.t.Context(), s.pool, func(tx pgx.Tx) error {
		_, err := s.store.On(tx).Resends().SendAgain(s.t.Context(), r.DedupeKey)
		return err
	})
}

// serve returns the URL that a key is appended to.
func (s invoices) serve() string {
	t := s.t
	server, err := httpserver.Listen(t.Context(), httpserver.Config{Addr: "127.0.0.1:0", Auth: httpserver.AuthLoopback, Log: s.log})
	require.NoError(t, err)
	mux := http.NewServeMux()
	s.intake().requests.Routes(mux, server)
	go func() { _ = server.Run(t.Context(), mux, time.Second) }()
	return "http://" + server.Addr() + "/notifications/"
}

func (s invoices) get(url string) string {
	s.t.Helper()
	answer, err := http.Get(url)
	require.NoError(s.t, err)
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	require.NoError(s.t, err)
	return string(body)
}

func TestStateOfAnExpiredRequestShowsItsCancellation(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	url := s.serve() + "k"
	s.ask("k", 1, true)
	require.NotContains(t, s.get(url), "cancel_requested")
	_, err := s.store.Requests().CancelRequested(t.Context(), "k")
	require.NoError(t, err)
	require.Regexp(t, `"EXPIRED".*"cancel_requested":true`, s.get(url))
}

func TestNothingIsClaimedFromTheBatchOfACancellationUntilItsDiscard(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	for i, body := range []string{
		`{"event_type":"BookingCancelled","booking_id":"b1","generation":1}`,
		`{"event_type":"NotificationCancelled","version":1,"notification":{"key":"k1"}}`,
		`{"event_type":"NotificationCancelled","version":"x"}`,
	} {
		key := fmt.Sprint("k", i)
		record := &kgo.Record{Topic: "t", Offset: int64(i), Key: []byte(key), Value: []byte(body)}
		var row delivery.Row
		require.NoError(t, kafka.Handler{Retry: s.retry, Begin: s.intake().holdCancelled, Handle: func(context.Context, []*kgo.Record) error {
			row = s.ask(key, 1, false)
			require.Equal(t, delivery.Pending, s.claim(row), body)
			return nil
		}}.Process(t.Context(), []*kgo.Record{record}))
		require.Equal(t, delivery.Sending, s.claim(s.ask(key+"-reopened", 2, false)), "it names no other")

		require.NoError(t, s.intake().parked().holdRest(t.Context()))
		require.Equal(t, delivery.Pending, s.claim(row), "it still fails")
		require.NoError(t, bridge.Holds{Pool: s.pool}.Park(t.Context(), parked.Of(record, "failed")))
		require.NoError(t, s.intake().parked().holdRest(t.Context()))
		require.Equal(t, delivery.Pending, s.claim(row), "it is parked")

		events, err := parked.List(t.Context(), s.pool, parked.Selection{})
		require.NoError(t, err)
		require.NoError(t, s.intake().parked().operator().Discard(t.Context(), events[0], parked.Audit{Actor: "anna"}))
		require.Equal(t, delivery.Sending, s.claim(row), body)
	}
}

func TestCancellationsThatAnEarlierReleaseParkedAreHeld(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	require.NoError(t, parked.Park(t.Context(), s.pool,
		parked.Event{Topic: "t", BookingID: "b1", Generation: 1},
		parked.Event{Topic: "t", Offset: 1, Body: []byte(`{"event_type":"NotificationCancelled","notification":{"key":"named"}}`)}))
	require.NoError(t, s.intake().parked().holdRest(t.Context()))
	rows := []delivery.Row{s.ask("of-booking", 1, false), s.ask("named", 2, false)}
	for _, r := range rows {
		require.Equal(t, delivery.Pending, s.claim(r), r.DedupeKey)
	}
	require.ErrorContains(t, s.sendAgain(s.ask("expired", 1, true)), "parked")
	s.exec(`DELETE FROM parked_events`)
	require.NoError(t, s.intake().parked().holdRest(t.Context()))
	for _, r := range rows {
		require.Equal(t, delivery.Sending, s.claim(r), r.DedupeKey)
	}
}

func TestCancellationThatFailedOverHTTPIsHeldAndFinished(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	row := s.ask("k", 1, false)
	s.exec(`ALTER TABLE notifications ADD CONSTRAINT damaged CHECK (NOT cancel_requested)`)
	answer, err := http.Post(s.serve()+"k/cancel", "application/json", nil)
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	require.NotEqual(t, http.StatusOK, answer.StatusCode)
	require.Equal(t, delivery.Pending, s.claim(row))
	s.exec(`ALTER TABLE notifications DROP CONSTRAINT damaged; UPDATE cancellation_holds SET created_at = now() - interval '1 hour'`)
	require.NoError(t, s.intake().requests.FinishCancellations(t.Context()))
	require.Equal(t, delivery.Cancelled, s.claim(row))
}

func TestStoredCancellationReachesRowsThatItDidNotChange(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	expired, sent := s.ask("expired", 1, true), s.ask("sent", 1, false)
	s.claim(sent)
	_, err := s.store.Attempts().Accepted(t.Context(), sent.ID, 1, "p")
	require.NoError(t, err)
	for key, row := range map[string]delivery.Row{"expired": expired, "sent": sent} {
		_, err := s.store.Requests().CancelRequested(t.Context(), key)
		require.NoError(t, err)
		require.ErrorContains(t, s.sendAgain(row), "it is cancelled", key)
	}

	_, err = s.store.Intake().Cancel(t.Context(), delivery.CancelRequest{BookingID: "b2", DedupeKey: contract.TicketKey("b2", 2), Generation: 2})
	require.NoError(t, err)
	s.insert(t, "b2", false)
	older, err := s.store.ByKey(t.Context(), contract.TicketKey("b2", 1))
	require.NoError(t, err)
	require.Equal(t, delivery.Cancelled, s.claim(older), "its generation has no tombstone")
}
