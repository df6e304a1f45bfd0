package outbox_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/outbox"
)

func TestExampleOfTheManualPublishesARequest(t *testing.T) {
	t.Parallel()
	e := outbox.NewEnv(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- runRelay(ctx, e.URL(), e.Brokers()) }()
	defer func() {
		stop()
		require.NoError(t, <-ended)
	}()
	require.NoError(t, pgx.BeginFunc(ctx, e.DB(t), func(tx pgx.Tx) error {
		return requestReceipt(ctx, tx, outbox.Topic, "r1", "ann@example.test", "15 EUR")
	}))
	event, err := contract.DecodeRequestEvent(e.First(t).Value)
	require.NoError(t, err)
	require.Equal(t, contract.Request{Key: "refund-r1", To: "ann@example.test", Template: "refund", Data: `{"amount":"15 EUR"}`}, event.Notification)
}
