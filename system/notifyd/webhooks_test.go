package notifyd

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/bounce"
	"mailproof/system/platform/metrics"
	"mailproof/system/provider"
	"mailproof/system/wiring"
)

// The provider sends several webhooks for each email of a campaign. The database answers none of
// them here, so each webhook that is processed keeps a connection. The service has no pool for tickets.
func TestWebhooksLeaveConnectionsToTheTickets(t *testing.T) {
	t.Parallel()
	const hooks, poolSize = 20, 16
	database, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer database.Close()
	pool, err := pgxpool.New(t.Context(), fmt.Sprintf("postgres://x@%s/x?sslmode=disable&pool_max_conns=%d", database.Addr(), poolSize))
	require.NoError(t, err)
	defer pool.Close()
	secret := []byte("a secret of the provider")
	p := process{
		metrics: metrics.New(), log: slog.New(slog.DiscardHandler),
		cfg: config.Config{
			Settings:            wiring.Settings{WebhookAddr: "127.0.0.1:0", StatementTimeout: time.Hour},
			ResendWebhookSecret: "whsec_" + base64.StdEncoding.EncodeToString(secret),
		},
	}
	ctx, stop := context.WithCancel(t.Context())
	c := &connections{process: p, pool: pool, store: delivery.New(pool, delivery.Config{})}
	s := public{process: p, tickets: c, marketing: c, bounces: &bounce.Service{Log: p.log}}
	run, addr, err := s.listen(ctx)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()

	body := `{"type":"email.delivered","data":{"email_id":"1","tags":{"` + provider.ResendTagKey + `":"` + provider.ResendTag("marketing:1") + `"}}}`
	refused := make(chan bool, hooks)
	for range hooks {
		go func() {
			resp, err := http.DefaultClient.Do(signed(ctx, "http://"+addr+"/webhooks/resend", body, secret))
			if err == nil {
				_ = resp.Body.Close()
			}
			refused <- err == nil && resp.StatusCode == http.StatusServiceUnavailable
		}()
	}
	for range hooks - poolSize/2 {
		select {
		case ok := <-refused:
			require.True(t, ok)
		case <-time.After(time.Minute):
			require.FailNow(t, "the webhooks took more than half of the connections")
		}
	}
	require.NoError(t, database.Close()) // ends the others
	stop()
	require.NoError(t, <-ended)
}

func signed(ctx context.Context, url, body string, secret []byte) *http.Request {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	at := fmt.Sprint(time.Now().Unix())
	mac := hmac.New(sha256.New, secret)
	_, _ = fmt.Fprintf(mac, "1.%s.%s", at, body)
	req.Header.Set("svix-id", "1")
	req.Header.Set("svix-timestamp", at)
	req.Header.Set("svix-signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return req
}
