package kafka

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"mailproof/internal/testwait"
	"mailproof/system/platform/retry"
)

// A batch of a few kilobytes that takes gigabytes of memory stops neither the process nor
// its partition.
func TestBatchThatNeedsTooMuchMemoryIsSkipped(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	defer broker.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"),
		kgo.ProducerBatchMaxBytes(maxBatchBytes+2<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	require.NoError(t, err)
	defer producer.Close()
	for _, value := range [][]byte{[]byte("first"), bytes.Repeat([]byte("x"), maxBatchBytes+1<<20)} {
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.SliceRecord(value)).FirstErr())
	}
	handled, parked := make(chan string, 10), make(chan int64, 10)
	log := slog.New(slog.DiscardHandler)
	c := NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", Log: log,
		Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{
			Handle: func(_ context.Context, records []*kgo.Record) error {
				for _, r := range records {
					handled <- string(r.Value)
				}
				return nil
			},
			Park: func(_ context.Context, r *kgo.Record, _ string) error { parked <- r.Offset; return nil },
		},
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	require.Equal(t, "first", <-handled)
	require.EqualValues(t, 1, <-parked)
	testwait.Until(t, func() bool {
		commits, err := kadm.NewClient(producer).FetchOffsets(ctx, "g")
		return err == nil && commits["events"][0].At == 2
	}, "the batch is committed although no event follows it")
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("last")).FirstErr())
	require.Equal(t, "last", <-handled)
	stop()
	require.NoError(t, <-done)
}

// Somebody deletes the topic and makes it again while a batch is handled. The offset of that batch
// is committed for the new topic, as Kafka before 4.2 allows it, and skips none of its events.
func TestRecreatedTopicIsReadFromItsStart(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	defer broker.Close()
	produce := func(values ...string) {
		producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"))
		require.NoError(t, err)
		defer producer.Close()
		for _, value := range values {
			require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		}
	}
	produce("old 1", "old 2")
	commitsByName := kversion.Stable()
	commitsByName.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9)
	handled := make(chan string, 10)
	log := slog.New(slog.DiscardHandler)
	c := NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", Log: log,
		KafkaOpts: []kgo.Opt{kgo.MaxVersions(commitsByName), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })},
		Retry:     retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(_ context.Context, records []*kgo.Record) error {
			for _, r := range records {
				if string(r.Value) == "old 2" {
					require.NoError(t, broker.DeleteTopic("events"))
					require.NoError(t, broker.CreateTopic("events", 1, nil))
				}
				handled <- string(r.Value)
			}
			return nil
		}},
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	await := func(values ...string) {
		for _, want := range values {
			select {
			case got := <-handled:
				require.Equal(t, want, got)
			case <-time.After(30 * time.Second):
				require.Fail(t, "not read", want)
			}
		}
	}
	await("old 1", "old 2")
	produce("new 1", "new 2", "new 3")
	await("new 1", "new 2", "new 3")
	stop()
	require.NoError(t, <-done)
}

func TestHealthShowsAStuckConsumer(t *testing.T) {
	t.Parallel()
	c := NewConsumer(Config{Topic: "events"})
	require.ErrorContains(t, c.Health(), "not a member")
	c.joined.Store(true)
	require.NoError(t, c.Health())
	c.began.Store(time.Now().Add(-time.Minute).UnixNano())
	require.ErrorContains(t, c.Health(), "stuck for 1m0s with events of topic events")
}

type stub func()

func (m stub) CloseAllowingRebalance() { m() }

func TestLeaveIsBounded(t *testing.T) {
	t.Parallel()
	require.True(t, leave(stub(func() {}), time.Minute))
	stuck := make(chan struct{})
	defer close(stuck)
	require.False(t, leave(stub(func() { <-stuck }), time.Millisecond))
}

// After a topic was made again, a group's offset may be one of the old topic. Later it is not:
// partitions that another member leaves behind go on where it ended.
func TestOffsetsOfARecreatedTopicAreReplacedForAWhile(t *testing.T) {
	t.Parallel()
	for since, want := range map[time.Duration]kgo.Offset{
		time.Minute: kgo.NewOffset().AtStart(),
		time.Hour:   kgo.NewOffset().At(7),
	} {
		c := &Consumer{cfg: Config{Topic: "t"}, recreated: time.Now().Add(-since), committed: map[int32]bool{1: true}}
		got, err := c.startAt(t.Context(), map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(7), 1: kgo.NewOffset().At(8)}})
		require.NoError(t, err)
		require.Equal(t, map[int32]kgo.Offset{0: want, 1: kgo.NewOffset().At(8)}, got["t"], "%s later", since)
	}
}

// No further event comes, so no later commit includes the offset.
func TestFailedCommitIsRepeated(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	defer broker.Close()
	broker.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		topic, resp := req.(*kmsg.OffsetCommitRequest).Topics[0], req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: topic.Topic, TopicID: topic.TopicID,
			Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.UnknownServerError.Code}},
		}}
		return resp, nil, true
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("last")).FirstErr())
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	log := slog.New(slog.DiscardHandler)
	require.NoError(t, NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", Log: log, Committed: stop,
		Retry:   retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(context.Context, []*kgo.Record) error { return nil }},
	}).Run(ctx))
	offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), "g")
	require.NoError(t, err)
	require.EqualValues(t, 1, offsets["events"][0].At)
}
