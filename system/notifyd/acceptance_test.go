package notifyd

import (
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/metrics"
	"mailproof/system/provider"
	"mailproof/system/wiring"
)

func TestResendsAcceptanceSettlesOnlyAnUnresolvedAttempt(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	pool, err := pgxpool.New(ctx, servers.NewDatabase(t))
	require.NoError(t, err)
	defer pool.Close()
	store := delivery.New(pool, delivery.Config{
		Lease: time.Hour, MaxAttempts: 3, RetryDelays: []time.Duration{time.Hour},
		Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.Idempotent},
	})
	secret := []byte("a secret of the provider")
	p := process{
		metrics: metrics.New(), log: slog.New(slog.DiscardHandler),
		cfg: config.Config{
			Settings:            wiring.Settings{StatementTimeout: time.Hour},
			ResendWebhookSecret: "whsec_" + base64.StdEncoding.EncodeToString(secret),
		},
	}
	handler, err := public{process: p, marketing: &connections{process: p, pool: pool, store: store}}.resendWebhooks()
	require.NoError(t, err)

	const retried, notRetried = contract.TicketConfirmation, contract.Transactional
	for i, c := range []struct {
		event     string
		mailType  contract.MailType
		refused   bool
		isEarlier bool
		want      delivery.Status
	}{
		{event: "email.sent", mailType: retried, want: delivery.Sent},
		{event: "email.delivery_delayed", mailType: retried, want: delivery.Sent},
		{event: "email.delivered", mailType: retried, want: delivery.Sent},
		{event: "email.sent", mailType: notRetried, want: delivery.Sent},
		{event: "email.sent", mailType: retried, refused: true, want: delivery.Failed},
		{event: "email.sent", mailType: retried, isEarlier: true, want: delivery.Failed},
		{event: "email.delivery_delayed", mailType: notRetried, isEarlier: true, want: delivery.Unknown},
		{event: "email.opened", mailType: notRetried, want: delivery.Unknown},
		{event: "email.clicked", mailType: notRetried, want: delivery.Unknown},
	} {
		key := fmt.Sprint("ticket:", i)
		made, err := store.Intake().Insert(ctx, []delivery.NewRow{{
			DedupeKey: key, EventID: key, Type: c.mailType, Channel: contract.Email, Recipient: "ann@example.test", Generation: 1,
		}})
		require.NoError(t, err)
		claim, err := store.Attempts().Claim(ctx, made[0].ID, uuid.New())
		require.NoError(t, err)
		if c.refused {
			_, err = store.Attempts().Transient(ctx, claim.Row.ID, claim.Row.Token, delivery.Refusal{Err: "500"})
		} else {
			_, err = store.Attempts().Ambiguous(ctx, claim.Row.ID, claim.Row.Token, "no response")
		}
		require.NoError(t, err)

		date := claim.Row.CreatedAt
		if c.isEarlier {
			date = date.Add(-time.Minute)
		}
		body := fmt.Sprintf(`{"type":%q,"created_at":%q,"data":{"email_id":"e%d","to":["ann@example.test"],"tags":{%q:%q}}}`,
			c.event, date.Format(time.RFC3339Nano), i, provider.ResendTagKey, provider.ResendTag(key))
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, signed(ctx, "/webhooks/resend", body, secret))
		row, err := store.ByKey(ctx, key)
		require.NoError(t, err)
		assert.Equal(t, c.want, row.Status, "%+v", c)
		assert.Equal(t, !c.refused, response.Code == http.StatusOK, "%+v", c)
	}
}
