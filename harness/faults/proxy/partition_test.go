package proxy_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/faults/proxy"
)

// throughKafka returns a proxy in front of a topic with three partitions, and a client that uses it.
func throughKafka(t *testing.T) (*proxy.Proxy, *kgo.Client) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "events"))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	p, err := proxy.Start(proxy.Kafka, cluster.ListenAddrs()[0])
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	through, _ := p.Addr(cluster.ListenAddrs()[0])
	client, err := kgo.NewClient(kgo.SeedBrokers(through), kgo.DefaultProduceTopic("events"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return p, client
}

func TestOnePartitionFails(t *testing.T) {
	p, client := throughKafka(t)
	to := func(partition int32) *kgo.Record { return &kgo.Record{Partition: partition} }

	failed := p.FailPartition(kerr.UnknownServerError)
	require.ErrorIs(t, client.ProduceSync(t.Context(), to(1)).FirstErr(), kerr.UnknownServerError)
	for _, r := range client.ProduceSync(t.Context(), to(0), to(1), to(2)) {
		require.Equal(t, r.Record.Partition == 1, r.Err != nil, "partition %d: %v", r.Record.Partition, r.Err)
	}
	p.RepairPartition()
	require.NoError(t, client.ProduceSync(t.Context(), to(1)).FirstErr())

	partition, times := failed.Failed()
	require.Equal(t, []int{1, 2}, []int{int(partition), times})
	ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), "events")
	require.NoError(t, err)
	ends.Each(func(end kadm.ListedOffset) { require.EqualValues(t, 1, end.Offset, "partition %d", end.Partition) })
}

func TestAllPartitionsFail(t *testing.T) {
	p, client := throughKafka(t)

	p.FailAllPartitions(kerr.UnknownServerError)
	for _, r := range client.ProduceSync(t.Context(), &kgo.Record{Partition: 0}, &kgo.Record{Partition: 2}) {
		require.ErrorIs(t, r.Err, kerr.UnknownServerError)
	}
	ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), "events")
	require.NoError(t, err)
	ends.Each(func(end kadm.ListedOffset) { require.Zero(t, end.Offset, "partition %d", end.Partition) })
}

func TestOnlyTheNamedDatabaseStalls(t *testing.T) {
	p, through, _ := start(t)
	conn := connect(t, through)
	p.StallDatabase("another")
	require.NoError(t, conn.Ping(t.Context()))
	require.Zero(t, p.Stalled())

	p.StallDatabase(conn.Config().Database)
	answered := make(chan error, 1)
	go func() { answered <- conn.Ping(t.Context()) }()
	for p.Stalled() == 0 {
		require.Empty(t, answered)
	}
	p.Stall(false)
	require.NoError(t, <-answered)
}
