package overtake

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/internal/testwait"
)

// topic has two partitions, and a reader that owns the first.
type topic struct {
	*Reader
	t        *testing.T
	broker   *kfake.Cluster
	producer *kgo.Client
}

func newTopic(t *testing.T) *topic {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "events"))
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	k := &topic{t: t, broker: broker, Reader: NewReader(Config{
		Brokers: broker.ListenAddrs(), KafkaOpts: []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords()},
		Group: "g", Topic: "events", Batch: samples, Log: slog.New(slog.DiscardHandler),
	})}
	k.producer = k.newProducer()
	k.Assign([]int32{0})
	return k
}

func (k *topic) newProducer(opts ...kgo.Opt) *kgo.Client {
	producer, err := kgo.NewClient(append(opts, kgo.SeedBrokers(k.broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	require.NoError(k.t, err)
	k.t.Cleanup(producer.Close)
	return producer
}

func (k *topic) produce(records ...*kgo.Record) {
	require.NoError(k.t, k.producer.ProduceSync(k.t.Context(), records...).FirstErr())
}

func (k *topic) start() { k.Start(k.t.Context(), slices.Repeat([]*kgo.Record{cancel("x")}, samples)) }

func (k *topic) isScanning() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.scan != nil
}

func (k *topic) await(what string, is func(*queue) bool) {
	testwait.Until(k.t, func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		require.NotNil(k.t, k.scan, "the scan has stopped")
		return is(k.scan.queue)
	}, "%s", what)
}

func (k *topic) awaitCleared(events int) {
	k.await("the events are cleared", func(q *queue) bool { return len(q.cleared) == events })
}

// handOn returns the keys of the urgent events that overtake.
func (k *topic) handOn() []string { return k.handOnKind(urgent) }

func (k *topic) handOnKind(wanted kind) (keys []string) {
	k.HandOn(func(records []*kgo.Record) error {
		for _, r := range records {
			if classify(r).kind == wanted {
				keys = append(keys, string(r.Key))
			}
		}
		return nil
	})
	return keys
}

func TestAScanReadsAllPartitionsFromTheCommittedOffsetsAndCommitsNothing(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(confirm("read"), cancel("stored"), cancel("here"), confirm("here"), confirm("there"), confirm("stored"), confirm("free"))
	for range 10 * samples {
		k.produce(inPartition(1, cancel("x")))
	}
	k.produce(inPartition(1, cancel("there")))
	admin := kadm.NewClient(k.producer)
	var offsets kadm.Offsets
	offsets.AddOffset("events", 0, 2, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "g", offsets))

	k.start()
	k.awaitCleared(4)
	require.Equal(t, []string{"stored", "free"}, k.handOn(), "the database stops the email of a stored cancellation")
	committed, err := admin.FetchOffsets(t.Context(), "g")
	require.NoError(t, err)
	require.Len(t, committed["events"], 1)
	require.EqualValues(t, 2, committed["events"][0].At)
}

func TestNothingOvertakesWhileATransactionIsOpen(t *testing.T) {
	t.Parallel()
	for commit, want := range map[kgo.TransactionEndTry][]string{kgo.TryCommit: {"free", "paid"}, kgo.TryAbort: {"b", "free"}} {
		k := newTopic(t)
		k.produce(confirm("b"), confirm("free"))
		shop := k.newProducer(kgo.TransactionalID("shop"))
		require.NoError(t, shop.BeginTransaction())
		require.NoError(t, shop.ProduceSync(t.Context(), inPartition(1, cancel("b")), confirm("paid")).FirstErr())
		k.start()
		k.await("the confirmations are read", func(q *queue) bool { return len(q.awaitingEnds)+len(q.awaitingScan)+len(q.cleared) == 2 })
		// Some empty fetches give the scan time to compare its offsets with the ends.
		fetches := make(chan struct{}, 1)
		k.broker.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			select {
			case fetches <- struct{}{}:
			default:
			}
			return nil, nil, false
		})
		for range 3 {
			<-fetches
		}
		require.Empty(t, k.handOn())

		require.NoError(t, shop.EndTransaction(t.Context(), commit))
		events := 2
		if commit {
			events++
		}
		k.awaitCleared(events)
		require.Equal(t, want, k.handOn())
	}
}

func TestARebalanceOrAFailedHandlerEndsTheScan(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*topic){
		"assigned": func(k *topic) { k.Assign(nil) },
		"revoked":  func(k *topic) { k.Revoke(nil) },
		"failed":   func(k *topic) { k.HandOn(func([]*kgo.Record) error { return errors.New("stopping") }) },
	} {
		k := newTopic(t)
		k.produce(confirm("b"))
		k.start()
		k.awaitCleared(1)
		end(k)
		require.Empty(t, k.handOn(), name)
		k.start()
		k.awaitCleared(1)
		require.Equal(t, []string{"b"}, k.handOn(), name)
	}
}

func TestAfterAnErrorNothingOvertakesAndTheNextScanWaits(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]func(*topic){
		"too much memory": func(k *topic) {
			for range 20 {
				k.produce(confirm("large", fields{"data": fields{"recipient": strings.Repeat("x", 900_000)}}))
			}
		},
		"an offset is out of range": func(k *topic) {
			k.broker.ControlKey(int16(kmsg.Fetch), func(request kmsg.Request) (kmsg.Response, error, bool) {
				k.broker.KeepControl()
				response := request.ResponseKind().(*kmsg.FetchResponse)
				partition := kmsg.NewFetchResponseTopicPartition()
				partition.ErrorCode = kerr.OffsetOutOfRange.Code
				response.Topics = []kmsg.FetchResponseTopic{{
					Topic: "events", TopicID: k.broker.TopicInfo("events").TopicID, Partitions: []kmsg.FetchResponseTopicPartition{partition},
				}}
				return response, nil, true
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newTopic(t)
			k.produce(confirm("b"))
			k.start()
			k.awaitCleared(1)
			cause(k)
			testwait.Until(t, func() bool { return !k.isScanning() }, "the scan stops")
			require.Empty(t, k.handOn())
			k.mu.Lock()
			defer k.mu.Unlock()
			require.NotZero(t, k.notBefore)
		})
	}
}

func TestOnlyAFullBatchOfOtherEventsStartsAScan(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.Start(t.Context(), slices.Repeat([]*kgo.Record{cancel("b")}, samples-1))
	k.Start(t.Context(), slices.Repeat([]*kgo.Record{confirm("b")}, samples))
	require.False(t, k.isScanning())
	k.Start(t.Context(), slices.Repeat([]*kgo.Record{request("k", nil)}, samples))
	require.True(t, k.isScanning())
}

func TestANewOwnerLetsCancellationsFollowBehindABacklogOfConfirmations(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(confirm("overtaken"), confirm("free"), cancel("other"), cancel("overtaken"))
	k.Start(t.Context(), slices.Repeat([]*kgo.Record{confirm("b")}, samples))
	k.await("the cancellation is read", func(q *queue) bool { return len(q.following) == 1 })
	require.Equal(t, []string{"overtaken"}, k.handOnKind(cancellation))

	k.start()
	k.awaitCleared(2)
	require.Equal(t, []string{"free"}, k.handOn(), "confirmations overtake once the backlog has other events")
}

func TestThePauseIsAMinuteOnlyForMemoryOrRepeatedFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := NewReader(Config{Batch: samples, Log: slog.New(slog.DiscardHandler)})
		pauseAfter := func(err error) time.Duration {
			r.fail(err)
			r.Start(t.Context(), slices.Repeat([]*kgo.Record{cancel("x")}, samples))
			require.Nil(t, r.scan)
			pause := time.Until(r.notBefore)
			time.Sleep(pause)
			return pause
		}
		for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
			require.Equal(t, seconds*time.Second, pauseAfter(kerr.NotLeaderForPartition))
		}
		time.Sleep(2 * time.Minute)
		require.Equal(t, time.Second, pauseAfter(kerr.NotLeaderForPartition))
		require.Equal(t, time.Minute, pauseAfter(errMemory))
	})
}
