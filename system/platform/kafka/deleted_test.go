package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/retry"
)

func TestDeletedRecordsAreReportedBeforeTheNextOneIsHandled(t *testing.T) {
	t.Parallel()
	for _, committed := range []int64{noOffset, 0, 1} {
		t.Run(fmt.Sprint("committed ", committed), func(t *testing.T) {
			t.Parallel()
			broker := withSixOfSevenDeleted(t, committed)
			steps := make(chan string, 10)
			failure := errors.New("Postgres is down")
			log := slog.New(slog.DiscardHandler)
			c := NewConsumer(Config{
				Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m",
				Log: log, Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
				Deleted: func(_ context.Context, _ int32, next, start int64) error {
					steps <- fmt.Sprint(next, start)
					err := failure
					failure = nil
					return err
				},
				Handler: Handler{Handle: func(context.Context, []*kgo.Record) error {
					steps <- "handled"
					return nil
				}},
			})
			done := make(chan error, 1)
			go func() { done <- c.Run(t.Context()) }()
			t.Cleanup(func() { require.NoError(t, <-done) })
			require.Equal(t, fmt.Sprint(committed, 6), <-steps)
			require.Equal(t, fmt.Sprint(committed, 6), <-steps, "a report that fails is repeated")
			require.Equal(t, "handled", <-steps)
		})
	}
}

func withSixOfSevenDeleted(t *testing.T, committed int64) *kfake.Cluster {
	broker := fakeKafka(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	require.NoError(t, err)
	defer client.Close()
	for range 7 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "events"}).FirstErr())
	}
	admin := kadm.NewClient(client)
	if committed != noOffset {
		require.NoError(t, admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"events": {0: {At: committed, LeaderEpoch: -1}}}))
	}
	_, err = admin.DeleteRecords(t.Context(), kadm.Offsets{"events": {0: {At: 6}}})
	require.NoError(t, err)
	return broker
}

func TestOnlyUnreadOffsetsBelowTheStartAreAGap(t *testing.T) {
	t.Parallel()
	fetched := func(offset, start int64) kgo.Fetch {
		partition := kgo.FetchPartition{LogStartOffset: start, Records: []*kgo.Record{{Offset: offset}}}
		return kgo.Fetch{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{partition}}}}
	}
	for name, c := range map[string]struct {
		fetches kgo.Fetches
		want    []gap
	}{
		"deleted after they were read": {fetches: kgo.Fetches{fetched(10, 10), fetched(11, 11)}},
		"deleted while they were read": {fetches: kgo.Fetches{fetched(10, 11)}},
		"aborted":                      {fetches: kgo.Fetches{fetched(20, 3)}},
		"deleted, and then aborted":    {kgo.Fetches{fetched(20, 15)}, []gap{{next: 10, start: 15}}},
		"deleted between two fetches":  {kgo.Fetches{fetched(10, 0), fetched(15, 15)}, []gap{{next: 11, start: 15}}},
	} {
		require.Equal(t, c.want, findGaps(map[int32]kgo.EpochOffset{0: {Offset: 10}}, c.fetches), name)
	}
}

func TestRecordsThatKafkaHasLostAreReported(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	beyondTheEnd := kadm.Offsets{"events": {0: {At: 5, LeaderEpoch: 0}}}
	require.NoError(t, g.admin.CommitAllOffsets(t.Context(), "g", beyondTheEnd))
	losses := make(chan *kgo.ErrDataLoss, 10)
	failure := errors.New("Postgres is down")
	log := slog.New(slog.DiscardHandler)
	c := NewConsumer(Config{
		Brokers: g.brokers, Topic: "events", Group: "g", Member: "m", Log: log, Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(context.Context, []*kgo.Record) error { return nil }},
		Lost: func(_ context.Context, loss *kgo.ErrDataLoss) error {
			losses <- loss
			err := failure
			failure = nil
			return err
		},
	})
	done := make(chan error, 1)
	go func() { done <- c.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	loss := <-losses
	require.EqualValues(t, 5, loss.ConsumedTo)
	require.EqualValues(t, 1, loss.ResetTo)
	require.Same(t, loss, <-losses, "a report that fails is repeated")
}

// A tool that resets a group commits without an epoch.
func TestACommitWithoutAnEpochAtTheStartLeavesNoGap(t *testing.T) {
	t.Parallel()
	partition := kgo.FetchPartition{LogStartOffset: 15, Records: []*kgo.Record{{Offset: 15}}}
	fetches := kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{partition}}}}}
	require.Empty(t, findGaps(map[int32]kgo.EpochOffset{0: {Epoch: -1, Offset: 15}}, fetches))
	require.Equal(t, []gap{{next: noOffset, start: 15}}, findGaps(nil, fetches))
}
