package kafka

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/internal/testwait"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/retry"
)

func TestOnlyCommittedTransactionsAreHandledAndNoneLeavesLag(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	defer broker.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"), kgo.TransactionalID("shop"))
	require.NoError(t, err)
	defer producer.Close()

	var handled []string
	log := slog.New(slog.DiscardHandler)
	c := NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", Log: log,
		Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(_ context.Context, records []*kgo.Record) error {
			for _, r := range records {
				handled = append(handled, string(r.Value))
			}
			return nil
		}},
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()

	for _, value := range []string{"aborted", "committed", "aborted at the end"} {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		require.NoError(t, producer.EndTransaction(ctx, value == "committed"))
		testwait.Until(t, func() bool {
			partitions, err := observe.Partitions(ctx, kadm.NewClient(producer), "g", "events")
			require.NoError(t, err)
			return partitions[0].Lag == 0
		}, "no lag is left")
	}
	stop()
	require.NoError(t, <-done)
	require.Equal(t, []string{"committed"}, handled)
}
