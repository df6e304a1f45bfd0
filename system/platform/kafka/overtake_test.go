package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/internal/testwait"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/retry"
)

func bookingRecord(eventType, booking string) *kgo.Record {
	return kgo.KeyStringRecord(eventType+" "+booking, fmt.Sprintf(`{"event_id":"%[1]s-%[2]s","event_type":"Booking%[1]s","version":1,
		"booking_id":%[2]q,"generation":1,"dedupe_key":"ticket:%[2]s","data":{"recipient":"anna@example.test"}}`, eventType, booking))
}

func TestAConfirmationOvertakesABacklogAndIsHandledOnce(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	defer broker.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"), kgo.TransactionalID("shop"))
	require.NoError(t, err)
	defer producer.Close()
	produce := func(end kgo.TransactionEndTry, records ...*kgo.Record) {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), end))
	}
	var inOrder []*kgo.Record
	for i := range 16 * batch {
		inOrder = append(inOrder, bookingRecord("Cancelled", fmt.Sprint("b", i)))
	}
	inOrder = append(inOrder, bookingRecord("Cancelled", "last"), bookingRecord("Confirmed", "last"))
	produce(kgo.TryCommit, inOrder...)
	produce(kgo.TryAbort, bookingRecord("Confirmed", "aborted"), bookingRecord("Cancelled", "free"))
	produce(kgo.TryCommit, bookingRecord("Confirmed", "free"))

	var handled []string
	// Each batch takes twice as long as the last until the confirmation is there, so the backlog lasts for minutes.
	batchTakes := 10 * time.Millisecond
	log := slog.New(slog.DiscardHandler)
	c := NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", Log: log, Overtake: true,
		Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(ctx context.Context, records []*kgo.Record) error {
			for _, r := range records {
				handled = append(handled, string(r.Key))
			}
			if slices.Contains(handled, "Confirmed free") {
				return nil
			}
			batchTakes *= 2
			return retry.Sleep(ctx, batchTakes)
		}},
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	testwait.Until(t, func() bool {
		partitions, err := observe.Partitions(ctx, kadm.NewClient(producer), "g", "events")
		require.NoError(t, err)
		return partitions[0].Lag == 0
	}, "no lag is left")
	stop()
	require.NoError(t, <-done)

	at := slices.Index(handled, "Confirmed free")
	require.Less(t, at, len(inOrder), "it has overtaken")
	var want []string
	for _, r := range inOrder {
		want = append(want, string(r.Key))
	}
	require.Equal(t, slices.Insert(want, at, "Confirmed free"), handled)
}

func TestNoScanStartsWhileTheOffsetsAreInDoubt(t *testing.T) {
	t.Parallel()
	failed := kgo.NewErrFetch(context.DeadlineExceeded)
	for name, c := range map[string]struct {
		consumer *Consumer
		fetches  kgo.Fetches
		want     bool
	}{
		"no doubt":           {&Consumer{cfg: Config{Overtake: true}}, nil, true},
		"another topic":      {&Consumer{}, nil, false},
		"a failed commit":    {&Consumer{cfg: Config{Overtake: true}, uncommitted: true}, nil, false},
		"a failed fetch":     {&Consumer{cfg: Config{Overtake: true}}, failed, false},
		"a recent loss":      {&Consumer{cfg: Config{Overtake: true}, lostAt: time.Now()}, nil, false},
		"a loss an hour ago": {&Consumer{cfg: Config{Overtake: true}, lostAt: time.Now().Add(-time.Hour)}, nil, true},
	} {
		require.Equal(t, c.want, c.consumer.mayReadAhead(c.fetches), name)
	}
}
