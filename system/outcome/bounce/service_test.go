package bounce

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"io"
	"log/slog"
	"net/http"
	netmail "net/mail"
	"os"
	"strings"
	"sync"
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
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/outbox"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
	"mailproof/system/render"
	"mailproof/system/wiring/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := deliverytables.Up(ctx, pool); err != nil {
		return err
	}
	if err := outbox.Migrate(ctx, url); err != nil {
		return err
	}
	return migrations.Up(ctx, pool)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

const testToken = "0123456789abcdef0123"

// fixture is a service with all its routes, on a database of its own.
type fixture struct {
	*Service
	t        *testing.T
	url      string
	sendGrid *ecdsa.PrivateKey
	renderer *render.Renderer
	seen     *observed
}

// observed is the log and the metrics.
type observed struct {
	mu     sync.Mutex
	log    bytes.Buffer
	counts map[string]int
}

func (o *observed) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.log.Write(p)
}

func (o *observed) Webhook(result string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.counts[result]++
}

func (o *observed) ProviderReport(_, event string) { o.Webhook("report " + event) }

func (o *observed) count(name string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.counts[name]
}

func (o *observed) text() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.log.String()
}

func newFixture(t *testing.T, changes ...func(*Settings)) *fixture {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := &fixture{t: t, seen: &observed{counts: map[string]int{}}}
	f.sendGrid, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	public, err := x509.MarshalPKIXPublicKey(&f.sendGrid.PublicKey)
	require.NoError(t, err)
	f.renderer, err = render.NewRenderer(render.RendererConfig{From: "tickets@shop.test"})
	require.NoError(t, err)
	f.Service = &Service{
		Settings: Settings{
			BounceAddress: "bounces@shop.test", SESWebhookPassword: testToken, PostmarkWebhookPassword: testToken, MailgunWebhookKey: testToken,
			SendGridWebhookKey: base64.StdEncoding.EncodeToString(public),
		},
		DB: pool, Count: f.seen, Log: logging.New(f.seen, slog.LevelDebug), Timeout: time.Minute,
		Store: delivery.New(pool, delivery.Config{Lease: time.Hour, MaxAttempts: 3, RetryDelays: []time.Duration{time.Hour}, Events: "mail.events"}),
	}
	f.Relays = suppressions.Relays{DB: pool, Raise: alerts.New(f.Store.Incidents(), f.Log, metrics.New(), "").Raise}
	for _, change := range changes {
		change(&f.Settings)
	}
	require.Empty(t, f.Settings.CheckBounces())
	require.NoError(t, f.Load(t.Context()))
	server, err := httpserver.Listen(t.Context(), httpserver.Config{Addr: "127.0.0.1:0", Log: f.Log})
	require.NoError(t, err)
	mux := http.NewServeMux()
	f.Routes(mux, server)
	done := make(chan error, 1)
	go func() { done <- server.Run(t.Context(), mux, time.Second) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	f.url = "http://" + server.Addr()
	return f
}

// message is an email as the mail server got it.
type message struct {
	row    delivery.Row
	to     string
	raw    string
	header netmail.Header
}

// sending returns a ticket whose attempt has no outcome yet.
func (f *fixture) sending(name string) message {
	f.t.Helper()
	return f.sendingAs("ticket:"+name, name+"@example.test")
}

func (f *fixture) sendingAs(key, to string) message {
	f.t.Helper()
	made, err := f.Store.Intake().Insert(f.t.Context(), []delivery.NewRow{{
		DedupeKey: key, BookingID: "b1", EventID: uuid.New().String(), Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: to, Generation: 1,
	}})
	require.NoError(f.t, err)
	claim, err := f.Store.Attempts().Claim(f.t.Context(), made[0].ID, uuid.New())
	require.NoError(f.t, err)
	raw, err := f.Renderer(f.renderer.Render)(*claim.Row)
	require.NoError(f.t, err)
	parsed, err := netmail.ReadMessage(bytes.NewReader(raw))
	require.NoError(f.t, err)
	return message{*claim.Row, to, string(raw), parsed.Header}
}

func (f *fixture) accept(m message) message {
	f.t.Helper()
	_, err := f.Store.Attempts().Accepted(f.t.Context(), m.row.ID, m.row.Token, "queued-1")
	require.NoError(f.t, err)
	return m
}

func (f *fixture) sent(name string) message { f.t.Helper(); return f.accept(f.sending(name)) }

func (f *fixture) post(path, body string, header http.Header) int {
	f.t.Helper()
	request, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, f.url+"/webhooks/"+path, strings.NewReader(body))
	require.NoError(f.t, err)
	request.Header = header.Clone()
	response, err := http.DefaultClient.Do(request)
	require.NoError(f.t, err)
	_, _ = io.Copy(io.Discard, response.Body)
	require.NoError(f.t, response.Body.Close())
	return response.StatusCode
}

func (f *fixture) postEmail(raw string) {
	f.t.Helper()
	require.Equal(f.t, http.StatusOK, f.post("email", raw, http.Header{}))
}

func (f *fixture) query(sql string, args ...any) (text string) {
	f.t.Helper()
	require.NoError(f.t, f.DB.QueryRow(f.t.Context(), sql, args...).Scan(&text))
	return text
}

func (f *fixture) exec(sql string, args ...any) {
	f.t.Helper()
	_, err := f.DB.Exec(f.t.Context(), sql, args...)
	require.NoError(f.t, err)
}

// What reports can do to an email, as [fixture.effects] lists it.
const (
	nothing          = ""
	hard             = "bounced EmailBounced suppressed:bounced"
	soft             = "bounced EmailBounced"
	complained       = "complained suppressed:complained"
	listed           = "suppressed EmailBounced suppressed:bounced"
	listedComplainer = "suppressed EmailBounced suppressed:complained"
	failed           = "failed EmailBounced"
)

// effects lists an email's reports, its events EmailBounced and the suppression of its recipient.
func (f *fixture) effects(m message) string {
	f.t.Helper()
	return f.query(`SELECT concat_ws(' ',
		(SELECT string_agg(event, ' ' ORDER BY event) FROM provider_reports WHERE notification_id = $1),
		(SELECT string_agg(event_type, ' ') FROM outbox WHERE event_type = 'EmailBounced' AND payload->>'dedupe_key' = $2),
		(SELECT 'suppressed:' || reason FROM suppressions WHERE address = $3))`, m.row.ID, m.row.DedupeKey, m.to)
}

func (f *fixture) status(m message) string {
	f.t.Helper()
	return f.query(`SELECT status FROM notifications WHERE id = $1`, m.row.ID)
}
