package monolith

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/monolith/polling"
)

// A service migrates the empty database once, and each test gets a copy.
var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	cfg, err := Load(map[string]string{Prefix + "DATABASE_URL": url, Prefix + "SMTP_ADDR": "127.0.0.1:1", Prefix + "MAIL_FROM": "orders@example.test"})
	if err != nil {
		return err
	}
	s, err := New(cfg, slog.Default())
	if err != nil {
		return err
	}
	defer s.pool.Close()
	return s.prepare(ctx)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// shop is a running service with its customers, its mail server and its database.
type shop struct {
	*Service
	t    *testing.T
	mail *smtp.Server
	db   string
	url  string
	log  *log
	stop func() // as SIGTERM does; returns when the service has ended
}

// log can be read while the service writes it.
type log struct {
	mu sync.Mutex
	bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.Write(p)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.String()
}

// newShop prepares a service that does not run yet. vars are its variables without their prefix.
func newShop(t *testing.T, vars map[string]string, rules ...smtp.Builder) *shop {
	t.Helper()
	database := servers.NewDatabase(t) // the service finds its schema, and the test's own SQL names it
	s := &shop{t: t, mail: smtp.New(t, rules...), db: database + "&search_path=mailproof", log: &log{}}
	env := map[string]string{
		"DATABASE_URL": database, "SMTP_ADDR": s.mail.Addr(), "RETRY_DELAYS": "50ms", "SEND_DEADLINE": "5m", "LEASE": "10m", "POLL": "50ms", "SWEEP": "50ms",
		"MAIL_FROM": "orders@example.test", "HTTP_AUTH": "loopback",
	}
	for name, value := range vars {
		env[name] = value
	}
	full := map[string]string{}
	for name, value := range env {
		full[Prefix+name] = value
	}
	cfg, err := Load(full)
	require.NoError(t, err)
	s.Service, err = New(cfg, slog.New(slog.NewJSONHandler(s.log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	require.NoError(t, err)
	t.Cleanup(s.pool.Close)
	require.NoError(t, s.prepare(t.Context()))
	return s
}

// leasesRunOut sets the stored times back. A takeover also needs a database that has accepted writes for a whole lease.
func (s *shop) leasesRunOut() {
	s.t.Helper()
	s.exec(`CREATE OR REPLACE FUNCTION accepts_writes_since() RETURNS timestamptz LANGUAGE sql AS $$ SELECT now() - interval '1 day' $$`)
	s.exec(`UPDATE notifications SET locked_until = now() - interval '1 second' WHERE status = 'SENDING'`)
}

// run starts the service.
func (s *shop) run() *shop { return s.runUntil("ready") }

// runUntil starts the service, and returns when it has logged msg.
func (s *shop) runUntil(msg string) *shop {
	s.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Service.Run(ctx) }()
	s.stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-ended)
	})
	s.t.Cleanup(s.stop)
	s.eventually("the service logs "+msg, func() bool { return strings.Contains(s.log.String(), `"msg":"`+msg+`"`) })
	_, line, _ := strings.Cut(s.log.String(), `"addr":"`)
	addr, _, _ := strings.Cut(line, `"`)
	s.url = "http://" + addr
	return s
}

func startShop(t *testing.T, vars map[string]string, rules ...smtp.Builder) *shop {
	t.Helper()
	return newShop(t, vars, rules...).run()
}

func (s *shop) eventually(what string, is func() bool) {
	s.t.Helper()
	testwait.Until(s.t, is, "%s\n%s", what, s.log)
}

func (s *shop) call(method, path, body string) (status int, answer map[string]any) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	require.NoError(s.t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	require.NoError(s.t, json.Unmarshal(raw, &answer), "%s", raw)
	return resp.StatusCode, answer
}

// order places an order for to@example.test.
func (s *shop) order(id, to string) {
	s.t.Helper()
	status, answer := s.call("POST", "/orders", fmt.Sprintf(`{"id":%q,"recipient":%q,"event":"Final"}`, id, to+"@example.test"))
	require.Equal(s.t, http.StatusOK, status, answer)
	require.Equal(s.t, "pending", answer["email"])
}

// cancel returns what the customer is told of the email.
func (s *shop) cancel(id string) string {
	s.t.Helper()
	status, answer := s.call("POST", "/orders/"+id+"/cancel", "")
	require.Equal(s.t, http.StatusOK, status, answer)
	require.Equal(s.t, "CANCELLED", answer["status"])
	return answer["email"].(string)
}

func (s *shop) awaitEmail(id, want string) {
	s.t.Helper()
	s.eventually("the email of "+id+" is "+want, func() bool {
		_, answer := s.call("GET", "/orders/"+id, "")
		return answer["email"] == want
	})
}

func (s *shop) copies(id string) int { return s.mail.Verdict(key(id)).Copies }

// one reads a single value from the database.
func one[T any](s *shop, sql string, args ...any) (v T) {
	s.t.Helper()
	conn, err := pgx.Connect(s.t.Context(), s.db)
	require.NoError(s.t, err)
	defer conn.Close(s.t.Context())
	require.NoError(s.t, conn.QueryRow(s.t.Context(), sql, args...).Scan(&v))
	return v
}

func (s *shop) exec(sql string, args ...any) {
	s.t.Helper()
	conn, err := pgx.Connect(s.t.Context(), s.db)
	require.NoError(s.t, err)
	defer conn.Close(s.t.Context())
	_, err = conn.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err)
}

// awaitListening returns when the service waits for notifications.
func (s *shop) awaitListening() {
	s.t.Helper()
	s.eventually("it listens", func() bool { return strings.Contains(s.log.String(), `"msg":"subscribed to notifications"`) })
}

func TestOrderGetsOneEmail(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"POLL": "1h"}) // only the notification can wake a worker
	s.awaitListening()
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	status, answer := s.call("POST", "/orders", `{"id":"o1","recipient":"ann@example.test","event":"Final"}`)
	require.Equal(t, http.StatusOK, status, "the client repeats a request")
	require.Equal(t, "sent", answer["email"])
	require.Equal(t, 1, s.copies("o1"))
}

func TestRefusedRequests(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	s.order("o1", "ann")
	s.order("deleted", "ann")
	s.exec(`DELETE FROM orders WHERE id = 'deleted'`)
	for _, c := range []struct {
		name, method, path, body string
		status                   int
		code                     string
	}{
		{"no JSON", "POST", "/orders", `{`, 400, "invalid"},
		{"no recipient", "POST", "/orders", `{"id":"o2"}`, 400, "invalid"},
		{"no id", "POST", "/orders", `{"recipient":"a@b.test"}`, 400, "invalid"},
		{"an id that could be another's key", "POST", "/orders", `{"id":"o1:v2","recipient":"a@b.test"}`, 400, "invalid"},
		{"a text that Postgres cannot hold", "POST", "/orders", `{"id":"o2","recipient":"a@b.test","name":"\u0000"}`, 400, "invalid"},
		{"the id of another order", "POST", "/orders", `{"id":"o1","recipient":"ann@example.test"}`, 409, "conflict"},
		{"an order that would get no email", "POST", "/orders", `{"id":"deleted","recipient":"ann@example.test","event":"Final"}`, 409, "conflict"},
		{"an order that is not there", "GET", "/orders/o2", ``, 404, "not_found"},
		{"its cancellation", "POST", "/orders/o2/cancel", ``, 404, "not_found"},
	} {
		status, answer := s.call(c.method, c.path, c.body)
		require.Equal(t, c.status, status, "%s: %v", c.name, answer)
		require.Equal(t, c.code, answer["error"].(map[string]any)["code"], c.name)
	}
	require.Equal(t, 1, one[int](s, `SELECT count(*) FROM orders`))
}

// C-02: the answer to a cancellation is true at every moment of the email's life.
func TestCancellationIsAnsweredTruthfully(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil,
		smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("held-*"),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("refused@*"),
		smtp.On(smtp.StageDot, smtp.Reply).Code(451).To("held-refused@*"),
	)
	t.Run("before it is sent", func(t *testing.T) {
		s.order("early", "refused") // it waits for its next attempt
		s.eventually("the first attempt fails", func() bool { return one[int](s, `SELECT attempts FROM notifications WHERE booking_id = 'early'`) > 0 })
		s.eventually("the email is cancelled", func() bool { return s.cancel("early") == "cancelled" })
		require.Zero(t, s.copies("early"))
	})
	t.Run("after it was sent", func(t *testing.T) {
		s.order("late", "ann")
		s.awaitEmail("late", "sent")
		require.Equal(t, "too-late", s.cancel("late"))
		require.Equal(t, "too-late", s.cancel("late"), "the client repeats the request")
	})
	for to, want := range map[string]string{"held-accepted": "too-late", "held-refused": "cancelled"} {
		t.Run("while it is sent, "+to, func(t *testing.T) {
			s.order(to, to)
			hold, err := s.mail.AwaitHold(t.Context(), func(h smtp.Hold) bool { return strings.HasPrefix(h.Recipient, to) })
			require.NoError(t, err)
			require.Equal(t, "pending", s.cancel(to), "nobody can know yet")
			s.mail.Release(hold.ID)
			s.awaitEmail(to, want)
			require.Equal(t, want == "too-late", s.copies(to) == 1)
		})
	}
}

// C-04, TRAP-C1-3: a reminder is an email of the order like its confirmation.
func TestCancellationStopsAllEmailsOfTheOrder(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	s.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, send_after)
		SELECT gen_random_uuid(), 'reminder:o1', booking_id, 'reminder:o1', type, channel, recipient, payload, 'PENDING', 1, 5, now() + interval '1 hour'
		FROM notifications WHERE booking_id = 'o1'`)
	require.Equal(t, "too-late", s.cancel("o1"))
	require.Equal(t, "CANCELLED", one[string](s, `SELECT status FROM notifications WHERE dedupe_key = 'reminder:o1'`))
}

// Without the email's row, nobody knows whether the customer has the email.
func TestCancellationAfterTheRetention(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.exec(`DELETE FROM notifications`)
	o, err := s.Cancel(t.Context(), "o1")
	require.NoError(t, err)
	require.Empty(t, o.Email)
}

// "Nothing was changed" would be a lie if only the reply to the commit was lost.
func TestLostReplyToACommit(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"AMQP_URLS": silent(t)})
	s.exec(`CREATE FUNCTION crash() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END'`)
	s.exec(`CREATE CONSTRAINT TRIGGER crash AFTER INSERT ON orders DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION crash()`)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.ErrorIs(t, err, ErrUnknown)
	require.NotContains(t, s.log.String(), "wake-up", "no other server is called before the commit (TRAP-1-7)")
}

// A1-06: each attempt waits for its delay, and the last one raises an alert.
func TestAttemptsAreLimited(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"MAX_ATTEMPTS": "3"}, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("full@*"))
	s.order("o1", "full")
	s.awaitEmail("o1", "failed")
	require.Len(t, s.mail.Ledger(), 3)
	require.Equal(t, 1, one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'mail-dead' AND dedupe_key = $1`, key("o1")))
	require.True(t, one[bool](s, `SELECT dlq_published_at IS NOT NULL FROM notifications`), "nobody looks for its alert again")
}

// A1-07, TRAP-1-2: a worker died after its claim.
func TestEmailOfADeadWorkerIsSent(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	asked := time.Now()
	claim, err := s.loop.Claim(t.Context(), one[uuid.UUID](s, `SELECT id FROM notifications`))
	require.NoError(t, err)
	require.NotNil(t, claim.Row)
	require.False(t, asked.Add(claim.LeaseLeft).After(*claim.Row.LockedUntil), "the worker must stop before its lease is over")
	s.leasesRunOut()
	s.run()
	s.awaitEmail("o1", "sent")
	require.Equal(t, 2, one[int](s, `SELECT attempts FROM notifications`))
}

// Only the process that claimed the email can know that it has sent nothing.
func TestEmailIsClaimedAgainAlthoughTheReplyToItsClaimWasLost(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"POLICY": "at-most-once"})
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.unsure = uuid.New()
	due, err := s.emails.Attempts().NewCursor().Claimable(t.Context(), map[contract.MailType]int{contract.TicketConfirmation: 1}, nil)
	require.NoError(t, err)
	claims, err := s.emails.Attempts().ClaimEach(t.Context(), []uuid.UUID{due[0].ID}, s.unsure)
	require.NoError(t, err)
	require.Len(t, claims, 1)
	again, err := s.loop.Claim(t.Context(), claims[0].Row.ID) // as the worker does after the error
	require.NoError(t, err)
	require.Equal(t, 1, again.Row.Unresolved, "the first claim was given back")
	require.Equal(t, 1, again.Row.Attempts)
}

func TestEmailIsSentAlthoughTheReplyToItsClaimWasLost(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"POLICY": "at-most-once"})
	var lost atomic.Bool
	loseFirstReply := func(ctx context.Context, accepted []delivery.Acceptance, ids []uuid.UUID) ([]*delivery.Outcome, []delivery.Claim, error) {
		if lost.Load() {
			return s.exchange(ctx, accepted, ids)
		}
		s.unsure = uuid.New()
		claims, err := s.emails.Attempts().ClaimEach(ctx, ids, s.unsure)
		lost.Store(len(claims) == 1)
		return nil, nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	s.loop = polling.New(polling.Config{
		Workers: 1, MaxWorkers: 1, Types: s.cfg.types(), Claimable: s.cursor.Claimable, Exchange: loseFirstReply, Reserve: s.reserve, Retry: s.retry,
	})
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.run()
	s.awaitEmail("o1", "sent")
	require.Equal(t, 1, one[int](s, `SELECT attempts FROM notifications`))
	require.Len(t, s.mail.Ledger(), 1)
}

// A damaged index or a trigger rejects each UPDATE of a row. Whatever the error says, it repeats for one
// row while others succeed.
func TestRowThatRejectsEveryUpdateStopsNobody(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN RAISE EXCEPTION 'too many connections' USING ERRCODE = '53300'; END $$`)
	s.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.booking_id = 'o1') EXECUTE FUNCTION reject()`)
	s.run()
	s.order("o1", "ann")
	s.order("o2", "ben")
	s.awaitEmail("o2", "sent")
	s.order("o3", "cem")
	s.awaitEmail("o3", "sent")
	alerts := `SELECT count(*) FROM alerts WHERE kind = 'message-failed' AND dedupe_key = (SELECT 'notification/' || id FROM notifications WHERE booking_id = 'o1')`
	require.Equal(t, 1, one[int](s, alerts))
	s.exec(`DROP TRIGGER reject ON notifications`)
	s.awaitEmail("o1", "sent")
	require.Equal(t, 1, one[int](s, `SELECT count(*) FROM alerts`))
}

func TestBrokenConnectionsAreNotTheFaultOfARow(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.exec(`CREATE SEQUENCE updates`)
	s.exec(`CREATE FUNCTION disconnect() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN IF nextval('updates') <= 5 THEN PERFORM pg_terminate_backend(pg_backend_pid()); END IF; RETURN NEW; END $$`)
	s.exec(`CREATE TRIGGER disconnect BEFORE UPDATE ON notifications FOR EACH ROW EXECUTE FUNCTION disconnect()`)
	s.run()
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	require.Zero(t, one[int](s, `SELECT count(*) FROM alerts`))
}

// A damaged page holds many rows. Nothing wakes the workers a second time here.
func TestManyRowsThatRejectUpdatesStopNobody(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"WORKERS": "2", "POLL": "1h"})
	s.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'damaged'; END $$`)
	s.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.booking_id <> 'good') EXECUTE FUNCTION reject()`)
	for i := range 41 {
		id := "good"
		if i < 40 {
			id = fmt.Sprint("bad", i)
		}
		require.NoError(t, pgx.BeginFunc(t.Context(), s.pool, func(tx pgx.Tx) error {
			_, err := s.place(t.Context(), tx, id, contract.EventData{Recipient: "ann@example.test", Event: "Final"})
			return err
		}))
	}
	s.run()
	for i := range 40 { // one by one: how long all of them take depends on the machine
		s.eventually("another row is put aside", func() bool { return strings.Count(s.log.String(), `"kind":"message-failed"`) > i })
	}
	s.awaitEmail("good", "sent")
}

// Under at-most-once nobody may send it again, so an operator must look.
func TestUnknownOutcomeRaisesAnAlert(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"POLICY": "at-most-once"}, smtp.On(smtp.StageStored, smtp.Drop))
	s.order("o1", "ann")
	s.eventually("the alert is raised", func() bool {
		return one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'mail-unknown' AND dedupe_key = $1`, key("o1")) == 1
	})
	require.Equal(t, "pending", s.cancel("o1"), "whether the customer has it is not known")
	require.Equal(t, 1, s.copies("o1"))
}

// A cancellation finds an email that may have arrived, and nobody sends it again: an operator must know.
func TestCancellationOfAnUnknownOutcomeRaisesAnAlert(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"RETRY_DELAYS": "1h", "SWEEP": "1h"}, smtp.On(smtp.StageStored, smtp.Drop))
	s.order("o1", "ann")
	s.eventually("its reply is lost", func() bool { return one[string](s, `SELECT status FROM notifications`) == "FAILED" })
	require.Equal(t, "pending", s.cancel("o1"))
	require.Equal(t, 1, one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'mail-unknown' AND dedupe_key = $1`, key("o1")))
}

// While a mail server takes long for some emails, the only worker sends the others.
func TestSlowMailServerHoldsNobodyElse(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"WORKERS": "1"}, smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("slow@*"))
	s.order("slow", "slow")
	_, err := s.mail.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	s.mail.ReleaseAll()
	s.awaitEmail("slow", "sent")
}

// Customers who wait for the database leave connections to the workers: a sent email must be recorded
// before its lease is over.
func TestRequestsLeaveConnectionsToTheWorkers(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"POOL": "4", "STATEMENT_TIMEOUT": "1h"}, smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("held@*"))
	s.order("o1", "ann")
	s.order("o2", "held")
	_, err := s.mail.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	conn, err := pgx.Connect(t.Context(), s.db)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), `BEGIN; UPDATE orders SET status = status WHERE id = 'o1'`)
	require.NoError(t, err)
	var requests sync.WaitGroup
	refused := make(chan int, 10)
	for range cap(refused) {
		requests.Go(func() {
			resp, err := http.Post(s.url+"/orders/o1/cancel", "", nil)
			if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusServiceUnavailable {
				refused <- 1
			}
		})
	}
	defer requests.Wait()
	defer conn.Close(context.Background())
	s.eventually("the requests are too many", func() bool { return len(refused) > 0 })
	s.mail.ReleaseAll()
	s.eventually("the email is recorded", func() bool {
		return one[string](s, `SELECT status FROM notifications WHERE booking_id = 'o2'`) == "SENT"
	})
}

// A shutdown finishes what is being sent, and leaves the rest to the next process.
func TestShutdownFinishesAttempts(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"WORKERS": "1"}, smtp.On(smtp.StageData, smtp.HoldUntilReleased).To("held@*"))
	s.order("o1", "held")
	_, err := s.mail.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	stopped := make(chan struct{})
	go func() { defer close(stopped); s.stop() }()
	s.eventually("the service no longer listens", func() bool {
		resp, err := http.Get(s.url + "/healthz")
		if err == nil {
			resp.Body.Close()
		}
		return err != nil
	})
	s.mail.ReleaseAll()
	<-stopped
	require.Equal(t, 1, s.copies("o1"))
	require.Equal(t, "SENT", one[string](s, `SELECT status FROM notifications`))
}

// Many workers in two processes: each email is sent once.
func TestTwoProcessesShareTheEmails(t *testing.T) {
	t.Parallel()
	const orders = 200
	s := newShop(t, nil)
	for i := range orders {
		_, err := s.Place(t.Context(), fmt.Sprint("o", i), details("ann"))
		require.NoError(t, err)
	}
	second, err := New(s.cfg, s.Service.log)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- second.Run(ctx) }()
	s.run()
	s.eventually("every email is sent", func() bool { return one[int](s, `SELECT count(*) FROM notifications WHERE status = 'SENT'`) == orders })
	cancel()
	require.NoError(t, <-ended)
	require.Len(t, s.mail.Ledger(), orders)
	require.Equal(t, orders, one[int](s, `SELECT sum(attempts)::int FROM notifications`))
}

func TestNoStartBeforeTheMigrationsSucceed(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.exec(`DELETE FROM goose_delivery WHERE version_id > 0`)
	require.ErrorContains(t, s.prepare(t.Context()), "table notifications")
}

func TestConfigurationIsChecked(t *testing.T) {
	t.Parallel()
	_, err := Load(map[string]string{"MONOLITHD_WORKER": "8"})
	for _, name := range []string{"MONOLITHD_DATABASE_URL", "MONOLITHD_SMTP_ADDR", "MONOLITHD_WORKER:"} {
		require.ErrorContains(t, err, name)
	}
	good := map[string]string{"MONOLITHD_DATABASE_URL": "postgres://x", "MONOLITHD_SMTP_ADDR": "localhost:25", "MONOLITHD_MAIL_FROM": "a@example.test"}
	cfg, err := Load(good)
	require.NoError(t, err)
	require.Equal(t, []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute}, cfg.RetryDelays)
	good["MONOLITHD_LEASE"] = "31s"
	_, err = Load(good)
	require.ErrorContains(t, err, "MONOLITHD_LEASE", "a send may outlive it (TRAP-1-3)")
}

func TestReadyOnlyOnceTheSenderHasStarted(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.exec(`ALTER TABLE goose_orders RENAME version_id TO damaged`)
	s.runUntil("dependency unavailable, retrying")
	readiness := func() int {
		resp, err := http.Get(s.url + "/readyz")
		require.NoError(t, err)
		defer resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, http.StatusServiceUnavailable, readiness())
	s.exec(`ALTER TABLE goose_orders RENAME damaged TO version_id`)
	s.eventually("it is ready", func() bool { return readiness() == http.StatusOK })
}
