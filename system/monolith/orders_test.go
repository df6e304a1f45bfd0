package monolith

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/faults/proxy"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/pgsession"
	"mailproof/system/testkit/roundtrips"
)

// post places an order at a service that need not run, so that no worker changes its rows. It returns
// the status code, and the email's state or the error's code.
func (s *shop) post(id, to string) string {
	body := fmt.Sprintf(`{"id":%q,"recipient":%q,"event":"Final"}`, id, to+"@example.test")
	response := httptest.NewRecorder()
	s.servePlace(response, httptest.NewRequest(http.MethodPost, "/orders", strings.NewReader(body)))
	var answer struct {
		Email string
		Error Error
	}
	if err := json.Unmarshal(response.Body.Bytes(), &answer); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(fmt.Sprint(response.Code, " ", answer.Email, answer.Error.Code))
}

// stored returns all columns of all orders and emails.
func (s *shop) stored() string {
	s.t.Helper()
	return one[string](s, `SELECT json_build_object(
		'orders', (SELECT json_agg(o ORDER BY id) FROM orders o), 'emails', (SELECT json_agg(n ORDER BY id) FROM notifications n))::text`)
}

// behindProxy makes the service place its orders through a proxy.
func (s *shop) behindProxy() *proxy.Proxy {
	s.t.Helper()
	database, err := url.Parse(s.db)
	require.NoError(s.t, err)
	p, err := proxy.Start(proxy.Postgres, database.Host)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = p.Close() })
	database.Host, _ = p.Addr(database.Host)
	s.pool, err = pgsession.Pool(s.t.Context(), database.String(), "test", 1, s.cfg.StatementTimeout)
	require.NoError(s.t, err)
	s.t.Cleanup(s.pool.Close)
	return p
}

func TestNewOrderCostsOneRoundTrip(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	var trips *roundtrips.Counter
	s.pool, trips = roundtrips.Pool(t, s.db)
	require.Equal(t, "200 pending", s.post("first", "ann"), "it connects, and prepares the statement")
	wakeUps := s.listening()
	before := trips.Count()
	require.Equal(t, "200 pending", s.post("o1", "ann"))
	require.Equal(t, 1, trips.Count()-before)
	require.Equal(t, outcome{1, 1, 1}, s.left("o1", wakeUps()))
}

func TestOrderNotifiesNobodyDuringABacklog(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"WORKERS": "1", "SLOW_SENDS": "1", "SEND_DEADLINE": "1h", "LEASE": "2h"}, smtp.On(smtp.StageDot, smtp.HoldUntilReleased))
	s.placeMany(50)
	s.run()
	defer s.mail.ReleaseAll()
	defer s.mail.ClearRules()
	s.eventually("there is a backlog", func() bool { return s.loop.Emails() > 0 })
	wakeUps := s.listening()
	s.order("late", "ann")
	require.Equal(t, outcome{1, 1, 0}, s.left("late", wakeUps()))
}

// The order's statement inserts the email itself, and must not drift away from the store's insert.
func TestOrderStoresItsEmailAsTheStoreWould(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"MAX_ATTEMPTS": "7"})
	ordered := contract.EventData{Recipient: "ann@example.test", Name: `Ann "<&>" Ñ`, Event: "Final", Seats: []string{"A1", "A2"}}
	const emailSQL = `SELECT (to_jsonb(n) - 'id' - 'created_at' - 'changed_at')::text FROM notifications n`
	_, err := s.Place(t.Context(), "o1", ordered)
	require.NoError(t, err)
	require.Equal(t, ordered, one[contract.EventData](s, `SELECT details FROM orders WHERE id = 'o1' AND status = 'PLACED'`))
	email := one[string](s, emailSQL)

	s.exec(`DELETE FROM notifications`)
	payload, err := json.Marshal(ordered)
	require.NoError(t, err)
	_, err = s.emails.Intake().Insert(t.Context(), []delivery.NewRow{{
		DedupeKey: "ticket:o1", BookingID: "o1", EventID: "order:o1", Generation: 1,
		Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: ordered.Recipient, Payload: payload,
	}})
	require.NoError(t, err)
	require.JSONEq(t, one[string](s, emailSQL), email)
}

func TestOrderWithAKnownIDChangesNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	for _, c := range []struct{ name, meanwhile, to, want string }{
		{"a repeat", ``, "ann", "200 pending"},
		{"a repeat after the email was sent", `UPDATE notifications SET status = 'SENT', sent_at = now()`, "ann", "200 sent"},
		{"a repeat after the email was purged", `DELETE FROM notifications`, "ann", "200"},
		{"another order", ``, "ben", "409 conflict"},
		{"another order after the email was purged", `DELETE FROM notifications`, "ben", "409 conflict"},
		{"the id of a deleted order", `DELETE FROM orders`, "ann", "409 conflict"},
		{"only the email's key exists", `DELETE FROM orders; UPDATE notifications SET event_id = 'other'`, "ann", "409 conflict"},
		{"only its event id exists", `DELETE FROM orders; UPDATE notifications SET dedupe_key = 'other'`, "ann", "409 conflict"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s.exec(`DELETE FROM orders; DELETE FROM notifications`)
			require.Equal(t, "200 pending", s.post("o1", "ann"))
			s.exec(c.meanwhile)
			before := s.stored()
			wakeUps := s.listening()
			require.Equal(t, c.want, s.post("o1", c.to))
			require.JSONEq(t, before, s.stored())
			require.Zero(t, wakeUps())
		})
	}
}

func TestAnOrderThatTheTicketWouldCutShortIsRefused(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	longest := strings.Repeat("é", 200)
	for field, order := range map[string]contract.EventData{
		"seats must not be more":   {Seats: make([]string, 101)},
		"seats must not be longer": {Seats: []string{"A1", longest + "x"}},
		"name":                     {Name: longest + "x"},
		"event":                    {Event: longest + "x"},
		"amount":                   {Amount: longest + "x"},
	} {
		order.Recipient = "ann@example.test"
		_, err := s.Place(t.Context(), "o1", order)
		refusal, ok := errors.AsType[*Error](err)
		require.True(t, ok, err)
		require.Equal(t, http.StatusBadRequest, refusal.Status)
		require.ErrorContains(t, err, field)
	}
	order := contract.EventData{Recipient: "ann@example.test", Name: longest, Event: longest, Seats: slices.Repeat([]string{longest}, 100)}
	_, err := s.Place(t.Context(), "o1", order)
	require.NoError(t, err)

	order.Seats = append(order.Seats, "A1")
	s.exec(`UPDATE orders SET details = jsonb_insert(details, '{seats,100}', '"A1"')`)
	_, err = s.Place(t.Context(), "o1", order)
	require.NoError(t, err, "it repeats an order that an earlier release has stored")
}

func TestSimultaneousRepeatsStoreOneOrder(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"STATEMENT_TIMEOUT": "1h"})
	wakeUps := s.listening()
	var repeat sync.WaitGroup
	var answer string
	require.NoError(t, s.placing("o1", func(pgx.Tx) error {
		repeat.Go(func() { answer = s.post("o1", "ann") })
		s.eventually("the repeat waits for the first request", func() bool {
			return one[bool](s, `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid')`)
		})
		return nil
	}))
	repeat.Wait()
	require.Equal(t, "200 pending", answer)
	require.Equal(t, outcome{1, 1, 1}, s.left("o1", wakeUps()))
}

func TestOrderIsRepeatedAfterItsCommitsReplyWasLost(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	wakeUps := s.listening()
	s.behindProxy().LoseAnswers(proxy.Order{Statement: "INSERT INTO orders"})
	require.Equal(t, "503 unknown", s.post("o1", "ann"))
	require.Equal(t, outcome{1, 1, 1}, s.left("o1", wakeUps()))
	before := s.stored()
	require.Equal(t, "200 pending", s.post("o1", "ann"))
	require.JSONEq(t, before, s.stored())
}

// A pooler reports a lost server in this way, even if that has committed.
func TestConnectionExceptionIsAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	require.Equal(t, "200 pending", s.post("o1", "ann"))
	s.exec(`CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE connection_failure; END $$`)
	s.exec(`CREATE CONSTRAINT TRIGGER lose AFTER INSERT OR UPDATE ON orders DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION lose()`)
	require.Equal(t, "503 unknown", s.post("o2", "ben"))
	_, err := s.Cancel(t.Context(), "o1")
	require.ErrorIs(t, err, ErrUnknown)
	require.True(t, pgsession.Disconnected(err), "it says nothing about the order's data")
}

// "Nothing was changed" is said whenever it is certain.
func TestOrderThatWasNotStored(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	p := s.behindProxy()
	p.Refuse(true)
	require.Equal(t, "503 unavailable", s.post("o1", "ann"), "there is no connection")
	p.Refuse(false)
	s.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'damaged'; END $$`)
	for _, when := range []string{"IMMEDIATE", "DEFERRED"} {
		s.exec(`CREATE CONSTRAINT TRIGGER reject AFTER INSERT ON notifications DEFERRABLE INITIALLY ` + when + ` FOR EACH ROW EXECUTE FUNCTION reject()`)
		wakeUps := s.listening()
		require.Equal(t, "503 unavailable", s.post("o1", "ann"), when)
		require.Equal(t, outcome{}, s.left("o1", wakeUps()), when)
		s.exec(`DROP TRIGGER reject ON notifications`)
	}
}

// An order that waits for a lock commits by itself when it gets it. Only the error of Postgres's own
// timeout proves that it did not, so the service must still be waiting then.
func TestOrderIsAwaitedBeyondTheStatementTimeout(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	config := s.pool.Config()
	tracer := &deadlineTracer{}
	config.ConnConfig.Tracer = tracer
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s.pool = pool
	began := time.Now()
	require.Equal(t, "200 pending", s.post("o1", "ann"))
	require.GreaterOrEqual(t, tracer.deadline.Sub(began), s.cfg.StatementTimeout+time.Second)
}

// deadlineTracer keeps the deadline of the latest statement.
type deadlineTracer struct{ deadline time.Time }

func (d *deadlineTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	d.deadline, _ = ctx.Deadline()
	return ctx
}

func (*deadlineTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
