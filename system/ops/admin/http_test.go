package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/httpserver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// operator remembers what it was asked for.
type operator struct {
	err   error
	asked dlq.Request
}

func (o *operator) List(_ context.Context, r dlq.Request) ([]dlq.Mail, error) {
	o.asked = r
	return make([]dlq.Mail, 3), o.err
}

func (o *operator) Inspect(_ context.Context, r dlq.Request) (*dlq.Case, error) {
	if r.Key == "" {
		return nil, delivery.ErrNoRow
	}
	return &dlq.Case{Mail: dlq.Mail{DedupeKey: r.Key}}, o.err
}

func (o *operator) Replay(_ context.Context, r dlq.Request) (*dlq.Report, error) {
	o.asked = r
	return &dlq.Report{Matched: 2, Replayed: 1}, o.err
}

func (o *operator) Discard(_ context.Context, r dlq.Request) (*dlq.Report, error) {
	o.asked = r
	return nil, o.err
}

func (o *operator) SendAgain(_ context.Context, r dlq.Request) (*dlq.Mail, error) {
	o.asked = r
	return &dlq.Mail{DedupeKey: r.Key + ":resend:1"}, o.err
}

func serve(t *testing.T, cfg Config) func(path string) (int, string) {
	t.Helper()
	ask := asker(t, cfg)
	return func(path string) (int, string) { return ask(http.MethodGet, path, "", "") }
}

func asker(t *testing.T, cfg Config) func(method, path, kind, body string) (int, string) {
	t.Helper()
	if cfg.Operator == nil {
		cfg.Operator = &operator{}
	}
	cfg.Registry, cfg.Log, cfg.CheckTimeout = prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Second
	cfg.HTTP.Addr, cfg.HTTP.Log = "127.0.0.1:0", cfg.Log
	cfg.HTTP.Auth = httpserver.AuthLoopback
	s, err := Listen(t.Context(), cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(func() {
		client.CloseIdleConnections()
		cancel()
		require.NoError(t, <-done)
	})
	return func(method, path, kind, content string) (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.Addr()+path, strings.NewReader(content))
		require.NoError(t, err)
		req.Header.Set("Content-Type", kind)
		resp, err := client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
}

func TestReadinessNamesWhatIsMissingAndFailsOnlyForWhatARequestNeeds(t *testing.T) {
	var database, lane error
	get := serve(t, Config{Checks: []Check{
		{Name: "database", Ask: func(context.Context) error { return database }, Required: true},
		{Name: "lane ticket", Ask: func(context.Context) error { return lane }},
	}})
	lane = errors.New("consumers are gone")
	status, body := get("/readyz")
	require.Equal(t, http.StatusOK, status)
	require.JSONEq(t, `{"database": "ok", "lane ticket": "consumers are gone"}`, body)
	database = errors.New("read-only")
	status, body = get("/readyz")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.JSONEq(t, `{"database": "read-only", "lane ticket": "consumers are gone"}`, body)
	status, _ = get("/healthz")
	require.Equal(t, http.StatusOK, status, "a restart would not bring the database back")
}

func TestPanicInAHandlerIsAnsweredAndReported(t *testing.T) {
	var told string
	get := serve(t, Config{
		Checks: []Check{{Name: "database", Ask: func(context.Context) error { panic("no pool") }}},
		HTTP:   httpserver.Config{OnPanic: func(_ context.Context, task string, err error) { told = task + " " + err.Error() }},
	})
	status, body := get("/readyz")
	require.Equal(t, http.StatusInternalServerError, status)
	require.Contains(t, body, "the request failed inside the service")
	require.Contains(t, told, "HTTP GET /readyz panic: no pool")
	status, _ = get("/healthz")
	require.Equal(t, http.StatusOK, status, "the others continue")
}

func TestReadinessDoesNotWaitForEver(t *testing.T) {
	get := serve(t, Config{Checks: []Check{
		{Name: "database", Ask: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, Required: true},
	}})
	status, _ := get("/readyz")
	require.Equal(t, http.StatusServiceUnavailable, status)
}

func TestDeadEmailsAreListed(t *testing.T) {
	o := &operator{}
	get := serve(t, Config{Operator: o})
	status, body := get("/admin/dlq?type=ticket&reason=451&older_than=10m&limit=3")
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, dlq.Request{Type: "ticket", Reason: "451", OlderThan: "10m", Limit: 3}, o.asked)
	var list []dlq.Mail
	require.NoError(t, json.Unmarshal([]byte(body), &list))
	require.Len(t, list, 3)
	for _, bad := range []string{"0", "x"} {
		status, _ = get("/admin/dlq?limit=" + bad)
		require.Equal(t, http.StatusBadRequest, status)
	}
}

func TestOnlyHealthAndMetricsNeedNoToken(t *testing.T) {
	c := &campaigns{}
	ask := asker(t, Config{Campaigns: c, HTTP: httpserver.Config{Token: "0123456789abcdef", TokenName: "NOTIFYD_HTTP_TOKEN"}})
	for path, want := range map[string]int{
		"GET /healthz": 200, "GET /readyz": 200, "GET /metrics": 200,
		"GET /admin/dlq": 401, "GET /admin/mail?key=x": 401, "POST /admin/dlq/replay": 401, "POST /admin/dlq/discard": 401, "POST /admin/mail/send-again": 401,
		"POST /campaigns/x/mails?template=offer": 401, "GET /campaigns/x": 401, "DELETE /campaigns/x": 401, "GET /other": 401,
	} {
		method, path, _ := strings.Cut(path, " ")
		status, body := ask(method, path, "application/json", "")
		require.Equal(t, want, status, path)
		if want == 401 {
			require.Contains(t, body, "NOTIFYD_HTTP_TOKEN")
		}
	}
	require.Empty(t, c.asked)
	require.Empty(t, c.stopped)
}

const asJSON = "application/json"

func TestReplayOverHTTP(t *testing.T) {
	o := &operator{}
	ask := asker(t, Config{Operator: o})
	status, body := ask("POST", "/admin/dlq/replay", asJSON, `{"type":"ticket","older_than":"10m","rate":5,"actor":"anna","why":"relay is back"}`)
	require.Equal(t, http.StatusOK, status, body)
	require.Equal(t, dlq.Request{Type: "ticket", OlderThan: "10m", Rate: 5, Actor: "anna", Why: "relay is back"}, o.asked)
	require.Contains(t, body, `"replayed":1`)
}

func TestBodiesThatAreNotAccepted(t *testing.T) {
	for name, c := range map[string]struct{ kind, body string }{
		"a misspelt filter": {asJSON, `{"bookng":"b1","all":true}`},
		"a web page's form": {"text/plain", `{"all":true}`},
		"no JSON":           {asJSON, `{`},
	} {
		for _, path := range []string{"/admin/dlq/replay", "/admin/dlq/discard", "/admin/mail/send-again"} {
			o := &operator{}
			status, body := asker(t, Config{Operator: o})("POST", path, c.kind, c.body)
			require.Equal(t, http.StatusBadRequest, status, "%s: %s", name, body)
			require.Zero(t, o.asked)
		}
	}
}

func TestFailuresHaveTheirStatus(t *testing.T) {
	o := &operator{}
	ask := asker(t, Config{Operator: o})
	status, _ := ask("GET", "/admin/mail", "", "")
	require.Equal(t, http.StatusNotFound, status)
	o.err = &delivery.SendAgainRefused{DedupeKey: "ticket:1", Reason: "the booking is cancelled"}
	status, body := ask("POST", "/admin/mail/send-again", asJSON, `{"key":"ticket:1","actor":"a","why":"lost"}`)
	require.Equal(t, http.StatusConflict, status)
	require.Contains(t, body, "cancelled")
	o.err = fmt.Errorf("%w: password=secret", dlq.ErrMayBeMade)
	status, body = ask("POST", "/admin/mail/send-again", asJSON, `{"key":"ticket:1","actor":"a","why":"lost"}`)
	require.Equal(t, http.StatusInternalServerError, status)
	require.Contains(t, body, "notifyd trace KEY")
	require.NotContains(t, body, "secret")
	o.err = dlq.ErrInvalid
	status, _ = ask("POST", "/admin/dlq/discard", asJSON, `{}`)
	require.Equal(t, http.StatusBadRequest, status)
	o.err = errors.New("password=secret")
	status, body = ask("POST", "/admin/dlq/replay", asJSON, `{"all":true,"actor":"a"}`)
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.NotContains(t, body, "secret")
	require.Contains(t, body, `"replayed":1`, "what was done before the failure")
}

func TestReadinessGivesNoReasonWithoutTheToken(t *testing.T) {
	get := serve(t, Config{HTTP: httpserver.Config{Token: "0123456789abcdef"}, Checks: []Check{
		{Name: "database", Ask: func(context.Context) error { return errors.New("user=shop") }, Required: true},
	}})
	status, body := get("/readyz")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, body, "database")
	require.NotContains(t, body, "shop")
}
