package kafkaclient

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const oldLeader, newLeader, follower = 0, 1, 2

// cluster has three brokers in virtual time, and a partition with three replicas and one event.
type cluster struct {
	*kfake.Cluster
	t       *testing.T
	network *kfake.VirtualNetwork
}

func inCluster(t *testing.T, test func(cluster)) {
	synctest.Test(t, func(t *testing.T) {
		network := &kfake.VirtualNetwork{}
		fake, err := kfake.NewCluster(kfake.Ports(9092, 9093, 9094), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "events"))
		require.NoError(t, err)
		t.Cleanup(func() {
			fake.Close()
			time.Sleep(2 * time.Minute) // for the requests that are left
		})
		require.NoError(t, fake.MoveTopicPartition("events", 0, oldLeader))
		for fake.CoordinatorFor("g") != newLeader {
			fake.RehashCoordinators()
		}
		c := cluster{Cluster: fake, t: t, network: network}
		c.produce()
		test(c)
	})
}

// reader knows the address of only one broker at first.
func (c cluster) reader(seed int) GroupReader {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()[seed]), kgo.Dialer(c.network.DialContext), kgo.DefaultProduceTopic("events"))
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return GroupReader{Client: client, Group: "g", Topic: "events"}
}

func (c cluster) produce() {
	require.NoError(c.t, c.reader(newLeader).Client.ProduceSync(c.t.Context(), kgo.StringRecord("event")).FirstErr())
}

// freeze lets a broker give one response to all requests of its kind.
func (c cluster) freeze(broker int32, response kmsg.Response) {
	c.ControlKey(response.Key(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return response, nil, c.CurrentNode() == broker
	})
}

func TestALeaderThatWasReplacedIsNotBelieved(t *testing.T) {
	inCluster(t, func(c cluster) {
		before := c.reader(oldLeader)
		topic, err := before.describe(c.t.Context())
		require.NoError(c.t, err)
		oldEnd, err := before.listRequest(topic, []int32{0}, latest).RequestWith(c.t.Context(), before.Client)
		require.NoError(c.t, err)
		oldMetadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.t.Context(), before.Client)
		require.NoError(c.t, err)
		require.NoError(c.t, c.MoveTopicPartition("events", 0, newLeader))
		c.produce()
		c.freeze(oldLeader, oldEnd)
		c.freeze(oldLeader, oldMetadata)

		reader := c.reader(oldLeader)
		for range 10 { // the client asks the brokers in turn
			partitions, err := reader.Partitions(c.t.Context())
			require.NoError(c.t, err)
			require.Equal(c.t, []Partition{{Committed: noCommit, End: 2, Lag: 2}}, partitions)
			ends, err := c.reader(oldLeader).Ends(c.t.Context())
			require.NoError(c.t, err)
			require.Equal(c.t, map[int32]int64{0: 2}, ends)
		}
	})
}

func TestTheEndsComeWithTheNewLeader(t *testing.T) {
	const election = 9 * time.Second
	inCluster(t, func(c cluster) {
		c.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			return nil, errors.New("killed"), c.CurrentNode() == oldLeader
		})
		time.AfterFunc(election, func() { require.NoError(c.t, c.MoveTopicPartition("events", 0, newLeader)) })
		began := time.Now()
		ends, err := c.reader(follower).Ends(c.t.Context())
		require.NoError(c.t, err)
		require.Equal(c.t, map[int32]int64{0: 1}, ends)
		require.Less(c.t, time.Since(began), election+time.Second)
	})
}

func TestASilentReplicaDoesNotHideTheEnds(t *testing.T) {
	inCluster(t, func(c cluster) {
		c.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if c.CurrentNode() == follower {
				c.SleepControl(func() { time.Sleep(time.Minute) })
			}
			return nil, nil, false
		})
		began := time.Now()
		ends, err := c.reader(oldLeader).Ends(c.t.Context())
		require.NoError(c.t, err)
		require.Equal(c.t, map[int32]int64{0: 1}, ends)
		require.Equal(c.t, replicaTimeout, time.Since(began))
	})
}
