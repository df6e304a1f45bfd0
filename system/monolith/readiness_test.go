package monolith

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery/alerts"
)

func TestNotReadyWhilePostgresRefusesOrders(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	readiness := func() int {
		resp, err := http.Get(s.url + "/readyz")
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		return resp.StatusCode
	}
	s.exec(`CREATE FUNCTION disk_full() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'No space left' USING ERRCODE = '53100'; END $$;
		CREATE TRIGGER disk_full BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION disk_full()`)
	status, _ := s.call(http.MethodPost, "/orders", `{"id":"o1","recipient":"anna@example.test"}`)
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Equal(t, http.StatusServiceUnavailable, readiness())

	s.exec(`DROP TRIGGER disk_full ON orders`)
	s.eventually("it is ready", func() bool { return readiness() == http.StatusOK })
	require.Zero(t, one[int](s, `SELECT count(*) FROM orders`), "the check leaves nothing behind")
}

// It is not parallel, because the setting holds for the whole server.
func TestACommitThatHangsIsAnOutage(t *testing.T) {
	s := startShop(t, nil)
	isReady := func() bool {
		resp, err := http.Get(s.url + "/readyz")
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		return resp.StatusCode == http.StatusOK
	}
	standby := func(name string) {
		s.exec(`ALTER SYSTEM SET synchronous_standby_names = '` + name + `'`)
		s.exec(`SELECT pg_reload_conf()`)
	}
	defer standby("")
	standby("gone")
	s.eventually("it is not ready, although it has no work", func() bool { return !isReady() })
	s.eventually("the probe fails that would otherwise blame an email", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return s.works(ctx) != nil
	})
	standby("")
	s.eventually("it is ready", isReady)
}

func TestAClaimWhoseCommitStillHangsIsGivenBack(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"STATEMENT_TIMEOUT": "1m"})
	require.NoError(t, pgx.BeginFunc(t.Context(), s.pool, func(tx pgx.Tx) error {
		_, err := s.Service.place(t.Context(), tx, "o1", contract.EventData{Recipient: "anna@example.test"})
		return err
	}))
	hanging, err := s.pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = hanging.Rollback(context.Background()) }()
	s.unsure = uuid.New()
	s.unsureRows = []uuid.UUID{one[uuid.UUID](s, `SELECT id FROM notifications`)}
	_, err = s.emails.On(hanging).Attempts().ClaimEach(t.Context(), s.unsureRows, s.unsure)
	require.NoError(t, err)

	givenBack := make(chan error, 1)
	go func() { givenBack <- s.giveBack(t.Context()) }()
	s.eventually("it waits, or has ended", func() bool {
		return len(givenBack) > 0 || one[int](s, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) > 0
	})
	require.NoError(t, hanging.Commit(t.Context()))
	require.NoError(t, <-givenBack)
	require.NotEqual(t, "SENDING", one[string](s, `SELECT status::text FROM notifications`))
}

func TestLongAReadOnlyDatabaseReachesTheWebhookAndThePage(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a minute")
	}
	t.Parallel()
	url, posts := alertWebhook(t)
	s := startShop(t, map[string]string{"ALERT_WEBHOOK": url})
	pageSays := func(text string) func() bool {
		return func() bool {
			resp, err := http.Get(s.url + "/support/")
			require.NoError(t, err)
			defer func() { _ = resp.Body.Close() }()
			page, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			return strings.Contains(string(page), text)
		}
	}
	operator, err := pgx.Connect(t.Context(), s.db)
	require.NoError(t, err)
	defer func() { require.NoError(t, operator.Close(t.Context())) }()
	setReadOnly := func(value string) {
		_, err := operator.Exec(t.Context(), `ALTER DATABASE `+pgx.Identifier{operator.Config().Database}.Sanitize()+` SET default_transaction_read_only = `+value)
		require.NoError(t, err)
		s.pool.Reset()
	}

	setReadOnly("on")
	s.eventually("the webhook has the alert", func() bool { return posts.Load() > 0 })
	s.eventually("the headline says so", pageSays("<h1>Needs a person: monolithd-1 cannot use Postgres"))

	setReadOnly("off")
	s.eventually("the page is calm", pageSays("<h1>Nothing needs a person"))
	s.eventually("the alert is stored", func() bool { return one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'not-ready'`) == 1 })
	s.stop()
	require.EqualValues(t, 1, posts.Load())
}

// alertWebhook returns its URL, and counts the posts of not-ready about Postgres.
func alertWebhook(t *testing.T) (url string, posts *atomic.Int64) {
	posts = new(atomic.Int64)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alert struct{ Kind, Subject string }
		if json.NewDecoder(r.Body).Decode(&alert) == nil && alert.Kind == "not-ready" && alert.Subject == "Postgres" {
			posts.Add(1)
		}
	}))
	t.Cleanup(webhook.Close)
	return webhook.URL, posts
}

// startObstacles keep the next start from preparing the database.
var startObstacles = map[string]func(s *shop){
	"a migration waits for a backup": func(s *shop) {
		s.exec(`ALTER TABLE kafka_positions DROP COLUMN topic_id; DELETE FROM goose_notify WHERE version_id >= 10`)
		backup, err := pgx.Connect(s.t.Context(), s.db)
		require.NoError(s.t, err)
		s.t.Cleanup(func() { _ = backup.Close(context.Background()) })
		_, err = backup.Exec(s.t.Context(), `BEGIN; LOCK kafka_positions IN ACCESS SHARE MODE`)
		require.NoError(s.t, err)
	},
	"a table cannot be read": func(s *shop) { s.exec(`ALTER TABLE goose_orders RENAME version_id TO hidden`) },
}

func TestAServiceThatCannotStartPostsStoredAlerts(t *testing.T) {
	t.Parallel()
	for name, obstruct := range startObstacles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, posts := alertWebhook(t)
			s := newShop(t, map[string]string{"ALERT_WEBHOOK": url})
			obstruct(s)
			require.NoError(t, s.alerts.Raise(t.Context(), alerts.Alert{Kind: alerts.NotReady, Subject: "Postgres"}))
			s.runUntil("listening")
			s.eventually("the webhook has the alert", func() bool { return posts.Load() > 0 })
			require.False(t, s.sending.Load())
		})
	}
}

func TestLongAServiceThatCannotStartSaysSoAtTheWebhook(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a minute")
	}
	t.Parallel()
	var all []*atomic.Int64
	for _, obstruct := range startObstacles {
		url, posts := alertWebhook(t)
		s := newShop(t, map[string]string{"ALERT_WEBHOOK": url})
		obstruct(s)
		s.runUntil("listening")
		all = append(all, posts)
	}
	for _, posts := range all {
		testwait.Until(t, func() bool { return posts.Load() > 0 }, "each webhook has its alert")
	}
}
