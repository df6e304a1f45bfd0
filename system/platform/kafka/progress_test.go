package kafka

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// noticeWithin leaves package readiness its minute, and the alert is still raised within two.
const noticeWithin = 45 * time.Second

// watchedTopic is a topic without a consumer, in virtual time.
type watchedTopic struct {
	*Progress
	t      *testing.T
	broker *kfake.Cluster
	shop   *kgo.Client
}

func watchTopic(t *testing.T, test func(watchedTopic)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := &kfake.VirtualNetwork{}
		broker, err := kfake.NewCluster(kfake.Ports(9092), kfake.ListenFn(network.Listen), kfake.SeedTopics(2, "events"))
		require.NoError(t, err)
		t.Cleanup(func() {
			broker.Close()
			time.Sleep(2 * time.Minute) // for the requests that are left
		})
		w := watchedTopic{t: t, broker: broker, Progress: &Progress{
			Brokers: broker.ListenAddrs(), KafkaOpts: []kgo.Opt{kgo.Dialer(network.DialContext)}, Topic: "events", Group: "g", ClientID: "progress",
		}}
		w.shop = w.client()
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		require.Error(t, w.TopicHealth(), "Kafka was not asked yet")
		running.Go(func() { assert.NoError(t, w.Run(ctx)) })
		w.requireCalm()
		test(w)
	})
}

func (w watchedTopic) client(opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.SeedBrokers(w.Brokers...), kgo.DefaultProduceTopic("events"), kgo.RecordPartitioner(kgo.ManualPartitioner()), w.KafkaOpts[0])
	client, err := kgo.NewClient(opts...)
	require.NoError(w.t, err)
	w.t.Cleanup(client.Close)
	return client
}

func (w watchedTopic) produce(client *kgo.Client, partition int32) {
	require.NoError(w.t, client.ProduceSync(w.t.Context(), &kgo.Record{Partition: partition, Value: []byte("event")}).FirstErr())
}

// transaction opens one with a record in partition 0.
func (w watchedTopic) transaction(id string) *kgo.Client {
	client := w.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(w.t, client.BeginTransaction())
	w.produce(client, 0)
	return client
}

func (w watchedTopic) commit(partition int32, next int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("events", partition, next, -1)
	require.NoError(w.t, kadm.NewClient(w.shop).CommitAllOffsets(w.t.Context(), "g", offsets))
}

func (w watchedTopic) requireCalm() {
	w.t.Helper()
	time.Sleep(noticeWithin)
	require.NoError(w.t, w.TopicHealth())
	require.NoError(w.t, w.Health())
}

func (w watchedTopic) requireStall(text string) {
	w.t.Helper()
	time.Sleep(noticeWithin)
	require.NoError(w.t, w.TopicHealth())
	require.ErrorContains(w.t, w.Health(), text)
}

func TestAPartitionWithoutACommitStallsBesideOneThatMoves(t *testing.T) {
	watchTopic(t, func(w watchedTopic) {
		w.produce(w.shop, 0)
		for next := range int64(10) { // it always has lag
			w.produce(w.shop, 0)
			w.commit(0, next+1)
			time.Sleep(20 * time.Second)
			require.NoError(w.t, w.Health())
		}
		w.commit(0, 11)
		w.produce(w.shop, 1)
		w.requireStall("partition 1 of topic events")
		w.commit(1, 1)
		w.requireCalm()
	})
}

func TestEventsThatTheLoginMayNotReadStall(t *testing.T) {
	watchTopic(t, func(w watchedTopic) {
		w.broker.ControlKey(int16(kmsg.Fetch), func(request kmsg.Request) (kmsg.Response, error, bool) {
			w.broker.KeepControl()
			response := request.ResponseKind().(*kmsg.FetchResponse)
			response.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}}}
			return response, nil, true
		})
		w.requireCalm()
		w.produce(w.shop, 0)
		w.requireStall("TOPIC_AUTHORIZATION_FAILED")
	})
}

func TestAnOpenTransactionStallsOnlyWithAnEventBehindIt(t *testing.T) {
	watchTopic(t, func(w watchedTopic) {
		w.transaction("open")
		w.requireCalm()
		w.transaction("also open")
		require.NoError(w.t, w.transaction("aborted").EndTransaction(w.t.Context(), kgo.TryAbort))
		w.requireCalm()
		w.produce(w.shop, 0)
		w.requireStall("partition 0")
	})
}

func TestACommittedTransactionBehindAnOpenOneStalls(t *testing.T) {
	watchTopic(t, func(w watchedTopic) {
		w.transaction("open")
		second := w.transaction("second")
		w.requireCalm()
		require.NoError(w.t, second.EndTransaction(w.t.Context(), kgo.TryCommit))
		w.requireStall("partition 0")
	})
}

func TestADeletedTopicIsNamed(t *testing.T) {
	watchTopic(t, func(w watchedTopic) {
		admin := kadm.NewClient(w.shop)
		_, err := admin.DeleteTopic(w.t.Context(), "events")
		require.NoError(w.t, err)
		time.Sleep(noticeWithin)
		require.ErrorContains(w.t, w.TopicHealth(), "topic events does not exist")
		_, err = admin.CreateTopic(w.t.Context(), 1, 1, nil, "events")
		require.NoError(w.t, err)
		w.requireCalm()
	})
}
