package unsubscribe

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/migrations"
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

type bench struct {
	Handler
	t *testing.T
}

func newBench(t *testing.T) bench {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	b := bench{t: t, Handler: Handler{
		Links: &Links{DB: pool}, Store: delivery.New(pool, delivery.Config{}), Sender: "<Shop>", Timeout: time.Minute, Log: slog.New(slog.DiscardHandler),
		Count: func(string) {},
	}}
	require.NoError(t, b.Links.Load(t.Context()))
	return b
}

func (b bench) exec(sql string, args ...any) {
	b.t.Helper()
	_, err := b.Links.DB.Exec(b.t.Context(), sql, args...)
	require.NoError(b.t, err)
}

func unsigned(campaign, to string) string {
	return "key=" + url.QueryEscape(contract.CampaignKey(campaign, to))
}

func (b bench) signed(to string) string {
	return unsigned("spring", to) + "&sig=" + b.Links.Sign(contract.CampaignKey("spring", to))
}

func (b bench) ask(method, query, contentType, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(b.t.Context(), method, "/unsubscribe?"+query, strings.NewReader(body))
	r.Header.Set("Content-Type", contentType)
	w := httptest.NewRecorder()
	b.ServeHTTP(w, r)
	return w
}

func (b bench) post(query string) int { return b.ask(http.MethodPost, query, "", "").Code }

func (b bench) isSuppressed(to string) bool {
	b.t.Helper()
	s, err := b.Store.Suppressions().SuppressionOf(b.t.Context(), to)
	require.NoError(b.t, err)
	return s != nil
}

// No email has a row here, as after the retention.
func TestOnlyAPostOfAGenuineLinkUnsubscribes(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	const anna, form = "anna@example.test", "application/x-www-form-urlencoded"
	link := b.signed(anna)
	page := b.ask(http.MethodGet, link+"&List-Unsubscribe=One-Click", "", "")
	require.Equal(t, http.StatusOK, page.Code)
	require.Contains(t, page.Body.String(), `<form method="post">`)
	require.Contains(t, page.Body.String(), "&lt;Shop&gt;")
	require.Equal(t, http.StatusOK, b.ask(http.MethodHead, link, "", "").Code)
	require.Equal(t, http.StatusMethodNotAllowed, b.ask(http.MethodPut, link, "", "").Code)
	for query, want := range map[string]int{
		"": 400, "key=ticket%3Ab1&sig=" + b.Links.Sign("ticket:b1"): 400, "key=%00%ff": 400,
		link[:len(link)-1]: 403, unsigned("spring", anna): 403, unsigned("spring", anna) + "&" + b.signed("binh@example.test"): 403,
	} {
		require.Equal(t, want, b.post(query), query)
	}
	require.False(t, b.isSuppressed(anna))

	for _, c := range [][3]string{
		{link, form, "List-Unsubscribe=One-Click"},
		{link, "multipart/form-data; boundary=b", "--b\r\nContent-Disposition: form-data; name=\"List-Unsubscribe\"\r\n\r\nOne-Click\r\n--b--\r\n"},
		{link, "multipart/form-data", "broken"},
		{strings.Replace(link, "&", "&amp;", 1), "", ""},
		{"", form, link},
	} {
		b.exec(`DELETE FROM suppressions`)
		for range 2 {
			require.Equal(t, http.StatusOK, b.ask(http.MethodPost, c[0], c[1], c[2]).Code, c)
		}
		require.True(t, b.isSuppressed(anna), c)
	}

	b.exec(`ALTER TABLE suppressions ADD CHECK (false) NOT VALID`)
	require.Equal(t, http.StatusServiceUnavailable, b.post(b.signed("binh@example.test")))
}

func TestProcessesShareOneKeyAndASettingKeepsOldLinks(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.exec(`DELETE FROM unsubscribe_key`)
	var all [8]Links
	var g errgroup.Group
	for i := range all {
		all[i].DB = b.Links.DB
		g.Go(func() error { return all[i].Load(t.Context()) })
	}
	require.NoError(t, g.Wait())
	for i := range all {
		require.Equal(t, all[0].Sign("k"), all[i].Sign("k"))
	}
	require.NotEqual(t, b.Links.Sign("k"), all[0].Sign("k"))

	var links []string
	for _, keys := range [][]string{nil, {"old"}, {"new", "old"}} {
		b.Links = &Links{DB: b.Links.DB, Keys: keys}
		require.NoError(t, b.Links.Load(t.Context()))
		links = append(links, b.signed("anna@example.test"))
	}
	for _, link := range links {
		require.Equal(t, http.StatusOK, b.post(link))
	}
	// printf unsubscribe:k | openssl dgst -sha256 -hmac new
	require.Equal(t, "26db62348b64f7d4e13ce04539155069", b.Links.Sign("k"))
}

func TestLinksOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	sent := func(campaign, to, email string) {
		b.exec(`WITH n AS (
			INSERT INTO notifications (id, dedupe_key, booking_id, campaign_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, sent_at)
			VALUES (gen_random_uuid(), $1, '', $2, $1, 'MARKETING', 'EMAIL', $3, '{}', 'SENT', 1, 1, now()) RETURNING id)
			INSERT INTO notification_mails SELECT id, $4 FROM n`, contract.CampaignKey(campaign, to), campaign, to, []byte(email))
	}
	b.exec(`DROP TABLE suppressions, unsubscribe_key, unsigned_campaigns`)
	sent("before", "anna@example.test", "?key=1")
	migration, err := os.ReadFile("../../delivery/migrations/00012_suppressions.sql")
	require.NoError(t, err)
	up, _, _ := strings.Cut(string(migration), "-- +goose Down")
	b.exec(up)
	b.exec(`DELETE FROM notifications`) // the retention
	sent("during", "binh@example.test", "?key=1")
	sent("during", "carl@example.test", "?key=1&sig=2")

	for mode, want := range map[string]string{"known": "200 200 403 403", "all": "200 200 200 200", "none": "403 403 403 403"} {
		b.Links.Unsigned = mode
		require.Equal(t, want, fmt.Sprint(
			b.post(unsigned("before", "anna@example.test")), b.post(unsigned("during", "binh@example.test")),
			b.post(unsigned("during", "carl@example.test")), b.post(unsigned("never", "dora@example.test"))), mode)
	}
}
