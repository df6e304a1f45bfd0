package support

import (
	"context"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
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
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/readiness"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/pgsession"
	"mailproof/system/watch/outage"
	"mailproof/system/wiring/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	return deliverytables.Up(ctx, pool)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

const (
	operatorToken = "operator-0123456789"
	readToken     = "read-only-0123456789"
	sendToken     = "send-only-0123456789"
)

var deliveryConfig = delivery.Config{Lease: time.Minute, RetryDelays: []time.Duration{time.Minute}, MaxAttempts: 3}

// noBroker is RabbitMQ without dead letters.
type noBroker struct{}

func (noBroker) Publish(_ context.Context, m []amqp.Message) []error        { return make([]error, len(m)) }
func (noBroker) Count(context.Context) (int, error)                         { return 0, nil }
func (noBroker) Browse(context.Context, func([]dlq.DeadLetter) error) error { return nil }

// site is a running page without workers: a test moves the rows itself.
type site struct {
	t     *testing.T
	db    *pgxpool.Pool
	store *delivery.Store
	url   string
	token string
}

func migrated(tb testing.TB) (db *pgxpool.Pool, databaseURL string) {
	tb.Helper()
	databaseURL = servers.NewDatabase(tb)
	db, err := pgxpool.New(tb.Context(), databaseURL)
	require.NoError(tb, err)
	tb.Cleanup(db.Close)
	require.NoError(tb, migrations.Up(tb.Context(), db))
	require.NoError(tb, parked.Migrate(tb.Context(), databaseURL))
	return db, databaseURL
}

func newSite(t *testing.T, changes ...func(*Config, *httpserver.Config)) site {
	t.Helper()
	db, databaseURL := migrated(t)
	pool, err := pgsession.Pool(t.Context(), databaseURL, "page", Connections, time.Minute)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	log := slog.New(slog.DiscardHandler)
	cfg := Config{
		Program: "notifyd", ReadToken: readToken, Pool: pool, Delivery: deliveryConfig, Retention: 192 * time.Hour, Log: log,
		Lanes: contract.MailTypes(), Pause: func(contract.MailType) string { return "" }, Outages: &outage.Watch{}, Readiness: &readiness.Watch{Instance: "notifyd-1"},
		Operator: dlq.Operator{Attempts: 3, Syncer: dlq.Syncer{
			Queue: noBroker{}, Messages: wakeup.Publisher{Broker: noBroker{}, Log: log, Count: metrics.New()}, Log: log, Timeout: time.Minute,
		}},
		Parked: &parked.Operator{DB: db, Check: func([]byte) error { return nil }, Handle: func(context.Context, *kgo.Record) error { return nil }},
	}
	access := httpserver.Config{
		Addr: "127.0.0.1:0", Token: operatorToken, Auth: httpserver.AuthLoopback, SendTokens: "shop:a:" + sendToken, Log: log,
		Refuse: func(w http.ResponseWriter, status int, reason string) { httpserver.JSON(w, status, reason) },
	}
	for _, change := range changes {
		change(&cfg, &access)
	}
	server, err := httpserver.Listen(t.Context(), access)
	require.NoError(t, err)
	mux := http.NewServeMux()
	mux.Handle(path, Handler(server, cfg))
	mux.Handle("/", server.Private(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	done := make(chan error, 1)
	go func() { done <- server.Run(t.Context(), mux, time.Second) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return site{t: t, db: db, store: delivery.New(db, deliveryConfig), url: "http://" + server.Addr() + path, token: operatorToken}
}

func (s site) as(token string) site { s.token = token; return s }

func (s site) exec(sql string, args ...any) {
	s.t.Helper()
	_, err := s.db.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err)
}

func (s site) count(sql string) (n int) {
	s.t.Helper()
	require.NoError(s.t, s.db.QueryRow(s.t.Context(), sql).Scan(&n))
	return n
}

// add inserts a PENDING row of the kind that its key and recipient suggest.
func (s site) add(key, to, payload string) {
	s.t.Helper()
	r := delivery.NewRow{DedupeKey: key, EventID: key, Type: contract.Transactional, Recipient: to, Payload: []byte(payload), Generation: 1}
	switch parts := strings.Split(key, ":"); {
	case parts[0] == "ticket":
		r.Type, r.BookingID = contract.TicketConfirmation, parts[1]
	case parts[0] == "campaign":
		r.Type, r.CampaignID = contract.Marketing, parts[1]
	case strings.HasPrefix(to, "+"):
		r.Type = contract.TextMessage
	}
	r.Channel = r.Type.Channel()
	_, err := s.store.Intake().Insert(s.t.Context(), []delivery.NewRow{r})
	require.NoError(s.t, err)
}

// attempt makes one attempt that ends in a state.
func (s site) attempt(key string, ends delivery.Status, reply string) {
	s.t.Helper()
	ctx := s.t.Context()
	row, err := s.store.ByKey(ctx, key)
	require.NoError(s.t, err)
	_, err = s.store.Attempts().Claim(ctx, row.ID, uuid.New())
	require.NoError(s.t, err)
	var out delivery.Outcome
	switch token := row.Token + 1; ends {
	case delivery.Sent:
		out, err = s.store.Attempts().Accepted(ctx, row.ID, token, reply)
	case delivery.Dead:
		out, err = s.store.Attempts().Permanent(ctx, row.ID, token, delivery.Refusal{Err: reply})
	case delivery.Failed:
		out, err = s.store.Attempts().Transient(ctx, row.ID, token, delivery.Refusal{Err: reply})
	default:
		out, err = s.store.Attempts().Ambiguous(ctx, row.ID, token, reply)
	}
	require.NoError(s.t, err)
	require.Equal(s.t, ends, out.Row.Status)
}

func (s site) report(key, event, reason string) {
	s.t.Helper()
	s.exec(`INSERT INTO provider_reports (notification_id, event, provider_id, reason) SELECT id, $2, '', $3 FROM notifications WHERE dedupe_key = $1`,
		key, event, reason)
}

type response struct {
	status int
	header http.Header
	html   string
}

// do requests a link, and posts form unless it is nil. It may run in any goroutine.
func (s site) do(link string, form url.Values, headers ...string) response {
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	base, _ := url.Parse(s.url)
	target, _ := base.Parse(link)
	req, _ := http.NewRequestWithContext(s.t.Context(), method, target.String(), strings.NewReader(form.Encode()))
	req.Close = true
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if s.token != "" {
		req.SetBasicAuth("olga", s.token)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return response{html: err.Error()}
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body)
	return response{resp.StatusCode, resp.Header, string(body)}
}

func (s site) get(link string) response {
	s.t.Helper()
	r := s.do(link, nil)
	require.Equal(s.t, http.StatusOK, r.status, r.html)
	return r
}

func (s site) search(q string) response { return s.get("?q=" + url.QueryEscape(q)) }
func (s site) open(key string) response { return s.get("message?key=" + url.QueryEscape(key)) }

// all returns the first group of each match.
func (r response) all(pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(r.html, -1) {
		found = append(found, html.UnescapeString(m[1]))
	}
	return found
}

func (r response) text() string {
	return strings.Join(strings.Fields(html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(r.html, " "))), " ")
}

func (r response) keys() (keys []string) {
	for _, escaped := range r.all(`href="message\?key=([^"]*)"`) {
		key, _ := url.QueryUnescape(escaped)
		keys = append(keys, key)
	}
	return keys
}

func (r response) actions() []string { return r.all(`name="do" value="([^"]*)"`) }

// form returns the first form of an action, filled in.
func (s site) form(r response, do string) url.Values {
	s.t.Helper()
	for _, text := range strings.Split(r.html, "<form") {
		form := url.Values{"why": {"they called"}}
		for _, m := range regexp.MustCompile(`name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(text, -1) {
			form.Set(m[1], html.UnescapeString(m[2]))
		}
		if form.Get("do") == do {
			return form
		}
	}
	require.FailNow(s.t, "no form for "+do, r.text())
	return nil
}
