package faults

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
	"mailproof/internal/testwait"
)

const topic = "booking.events"

func startKafka(t *testing.T) (brokers []string, client *kgo.Client) {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, topic))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	client, err = kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return cluster.ListenAddrs(), client
}

func produce(t *testing.T, client *kgo.Client, n, from int) {
	t.Helper()
	for i := range n {
		r := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "b%d", from+i), Value: fmt.Appendf(nil, `{"event_id":"e%d","dedupe_key":"ticket:b%d","amount":12345678901234567890}`, from+i, from+i)}
		require.NoError(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
}

// readAll makes a consumer group commit the end of the topic.
func readAll(t *testing.T, client *kgo.Client) {
	t.Helper()
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(t.Context(), topic)
	require.NoError(t, err)
	var offsets kadm.Offsets
	ends.Each(func(o kadm.ListedOffset) {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1})
	})
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "bridge", offsets))
}

func TestRecordsThatNobodyReadAreNoWitness(t *testing.T) {
	brokers, client := startKafka(t)
	run := NewRun(&DuplicateRecords{Brokers: brokers, Topic: topic, Copies: 4}, clock)
	require.NoError(t, run.Inject(t.Context()))
	produce(t, client, 3, 0)
	require.NoError(t, run.Remove(t.Context()))
	require.NoError(t, run.Witness(t.Context()))
	require.Empty(t, run.Record().Witness)
	require.Contains(t, run.Record().Reason, "no consumer group")
}

func TestGroupLagCountsWhatIsNotCommitted(t *testing.T) {
	brokers, client := startKafka(t)
	lag, groups, err := GroupLag(t.Context(), brokers, topic)
	require.NoError(t, err)
	require.Zero(t, groups)
	require.Zero(t, lag)
	produce(t, client, 4, 0)
	lag, groups, err = GroupLag(t.Context(), brokers, topic)
	require.NoError(t, err)
	require.Zero(t, groups)
	require.EqualValues(t, 4, lag, "a reader without its first commit has not finished")
	readAll(t, client)
	produce(t, client, 3, 4)
	testwait.Until(t, func() bool {
		lag, groups, err = GroupLag(t.Context(), brokers, topic)
		return err == nil && groups == 1 && lag == 3
	}, "the group lags by three records")
}

func TestRecordThatIsNoEventEndsTheStrangerWithAnError(t *testing.T) {
	brokers, client := startKafka(t)
	run := NewRun(&ForeignDuplicate{Brokers: brokers, Topic: topic, Member: "event_id"}, clock)
	require.NoError(t, run.Inject(t.Context()))
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("no json")}).FirstErr())
	require.NoError(t, run.Remove(t.Context()))
	require.Equal(t, evidence.Indeterminate, run.Record().Outcome)
	require.Contains(t, run.Record().Reason, "no JSON object")
}
