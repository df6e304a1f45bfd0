package backlog

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka"
	"mailproof/system/platform/retry"
)

const cancellations = 60

// silence is how the address of a broker takes a connection.
type silence func(context.Context) (net.Conn, error)

var silences = map[string]silence{
	"hangs": func(context.Context) (net.Conn, error) {
		client, server := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, server) }()
		return client, nil
	},
	"drops": func(ctx context.Context) (net.Conn, error) {
		_ = retry.Sleep(ctx, 10*time.Second) // it fails in either case
		return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	},
}

// cluster has three brokers in virtual time, and the cancellations in its topic. The third broker is silent.
type cluster struct {
	*kfake.Cluster
	group Group
}

const silentBroker = 2

// newCluster lets a broker lead the topic, and another coordinate the group.
func newCluster(t *testing.T, silent silence, leader, coordinator int32) cluster {
	network := &kfake.VirtualNetwork{}
	fake, err := kfake.NewCluster(kfake.Ports(9092, 9093, 9094), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "events"))
	require.NoError(t, err)
	t.Cleanup(fake.Close)
	require.NoError(t, fake.MoveTopicPartition("events", 0, leader))
	for fake.CoordinatorFor("g") != coordinator {
		fake.RehashCoordinators()
	}
	seeds := fake.ListenAddrs()
	producer, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.Dialer(network.DialContext), kgo.DefaultProduceTopic("events"))
	require.NoError(t, err)
	defer producer.Close()
	for range cancellations {
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("cancelled")).FirstErr())
	}
	dial := kgo.Dialer(func(ctx context.Context, protocol, addr string) (net.Conn, error) {
		if addr == seeds[silentBroker] {
			return silent(ctx)
		}
		return network.DialContext(ctx, protocol, addr)
	})
	return cluster{Cluster: fake, group: Group{Brokers: seeds, KafkaOpts: []kgo.Opt{dial}, ClientID: "wait", Name: "g", Topic: "events"}}
}

// requireBacklogIsRead starts a consumer and the wait together, as notifyd does.
func (c cluster) requireBacklogIsRead(t *testing.T, within time.Duration) {
	var handled atomic.Int64
	log := slog.New(slog.DiscardHandler)
	consumer := kafka.NewConsumer(kafka.Config{
		Brokers: c.group.Brokers, KafkaOpts: c.group.KafkaOpts, Topic: "events", Group: "g", Member: "m",
		Log: log, Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: kafka.Handler{Handle: func(_ context.Context, records []*kgo.Record) error {
			handled.Add(int64(len(records)))
			return nil
		}},
	})
	done := make(chan error, 1)
	go func() { done <- consumer.Run(t.Context()) }()
	t.Cleanup(func() {
		require.NoError(t, <-done)
		time.Sleep(time.Minute) // for the clients to close
	})
	began := time.Now()
	require.NoError(t, c.group.connectAndAwait(t.Context()))
	require.EqualValues(t, cancellations, handled.Load())
	require.Less(t, time.Since(began), within)
}

// inTurns repeats a test, because a client begins with a random seed.
func inTurns(t *testing.T, test func(*testing.T, silence)) {
	for name, silent := range silences {
		t.Run(name, func(t *testing.T) {
			for turn := range 12 {
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(time.Duration(turn)) // the client takes its random numbers from the clock
					test(t, silent)
				})
			}
		})
	}
}

func TestASilentSeedDoesNotEndTheWait(t *testing.T) {
	inTurns(t, func(t *testing.T, silent silence) {
		c := newCluster(t, silent, 0, 1)
		require.NoError(t, c.RemoveNode(silentBroker))
		c.requireBacklogIsRead(t, responseTimeout)
	})
}

func TestASilentBrokerInTheMetadataDoesNotEndTheWait(t *testing.T) {
	inTurns(t, func(t *testing.T, silent silence) {
		newCluster(t, silent, 0, 1).requireBacklogIsRead(t, responseTimeout)
	})
}

func TestTheWaitOutlastsTheReplacementOfASilentLeaderAndCoordinator(t *testing.T) {
	const replacedAfter = 10 * time.Second
	inTurns(t, func(t *testing.T, silent silence) {
		c := newCluster(t, silent, silentBroker, silentBroker)
		time.AfterFunc(replacedAfter, func() { require.NoError(t, c.RemoveNode(silentBroker)) })
		c.requireBacklogIsRead(t, replacedAfter+progressTimeout)
	})
}

func TestTheWaitEndsSoonWithoutKafkaOrItsTopic(t *testing.T) {
	for name, spoil := range map[string]func(*Group){
		"every seed is silent": func(g *Group) { g.Brokers = g.Brokers[silentBroker:] },
		"the topic is missing": func(g *Group) { g.Topic = "missing" },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // for the client to close
				c := newCluster(t, silences["hangs"], 0, 1)
				spoil(&c.group)
				began := time.Now()
				require.ErrorIs(t, c.group.connectAndAwait(t.Context()), errNoResponse)
				require.Equal(t, responseTimeout, time.Since(began))
			})
		})
	}
}
