package backlog

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
)

// soon is the time in which a gate notices a change, in virtual time.
const soon = idleInterval + busyInterval

// postgresIsAhead is the error of the database's clock.
const postgresIsAhead = 3 * time.Hour

// shop is a gate, its emails, and a topic of two partitions with a group that commits when a test says so.
type shop struct {
	t       *testing.T
	broker  *kfake.Cluster
	client  *kgo.Client
	options []kgo.Opt
	network *kfake.VirtualNetwork
	running context.Context // ends all instances
	note    note
	// instance is the first one.
	*instance
	// postgresIsDown lets the search for due emails fail.
	postgresIsDown atomic.Bool
	// queueIsSlow leaves released emails waiting, as if many others were ahead of them.
	queueIsSlow atomic.Bool

	mu      sync.Mutex
	waiting []time.Time
	waits   []time.Duration // of the released emails
}

type note struct{ atomic.Bool }

func (n *note) Exists(context.Context) (bool, error) { return n.Load(), nil }

func (n *note) Set(_ context.Context, exists bool) error {
	n.Store(exists)
	return nil
}

// instance is one process with a gate.
type instance struct {
	gate *Gate
	stop context.CancelFunc
	down atomic.Bool // it has no route to Kafka
}

// route is a connection that fails while its instance is down.
type route struct {
	net.Conn
	down *atomic.Bool
}

var errNoRoute = errors.New("no route to host")

func (r route) Write(p []byte) (int, error) {
	if r.down.Load() {
		return 0, errNoRoute
	}
	return r.Conn.Write(p)
}

func (s *shop) start(down bool) *instance {
	in := &instance{}
	in.down.Store(down)
	dial := kgo.Dialer(func(ctx context.Context, protocol, addr string) (net.Conn, error) {
		if in.down.Load() {
			return nil, errNoRoute
		}
		conn, err := s.network.DialContext(ctx, protocol, addr)
		return route{conn, &in.down}, err
	})
	log := slog.New(slog.DiscardHandler)
	group := Group{Brokers: s.broker.ListenAddrs(), KafkaOpts: []kgo.Opt{dial}, Name: "g", Topic: "events", Log: log}
	in.gate = NewGate(group, &s.note, s.newestDue, func() { s.release(in.gate) }, retry.Retrier{Backoff: retry.Default(), Log: log})
	var ctx context.Context
	ctx, in.stop = context.WithCancel(s.running)
	go in.gate.Run(ctx)
	return in
}

func inShop(t *testing.T, test func(*shop)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := &kfake.VirtualNetwork{}
		broker, err := kfake.NewCluster(kfake.Ports(9092), kfake.ListenFn(network.Listen), kfake.SeedTopics(2, "events"))
		require.NoError(t, err)
		defer time.Sleep(time.Minute) // for the clients to close
		defer broker.Close()
		s := &shop{t: t, broker: broker, network: network, options: []kgo.Opt{
			kgo.SeedBrokers(broker.ListenAddrs()...), kgo.Dialer(network.DialContext), kgo.DefaultProduceTopic("events"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		}}
		s.client = s.newClient()
		defer s.client.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		s.running = ctx
		s.instance = s.start(false)
		test(s)
	})
}

func (s *shop) newClient(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(s.options, more)...)
	require.NoError(s.t, err)
	return client
}

func (s *shop) fallDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, time.Now().Add(postgresIsAhead))
}

func (s *shop) newestDue(context.Context) (time.Time, error) {
	if s.postgresIsDown.Load() {
		return time.Time{}, errNoRoute
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 {
		return time.Time{}, nil
	}
	return s.waiting[len(s.waiting)-1], nil
}

func (s *shop) release(gate *Gate) {
	if s.queueIsSlow.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting) > 0 && !s.waiting[0].After(gate.DueBy()) {
		s.waits = append(s.waits, time.Since(s.waiting[0])+postgresIsAhead)
		s.waiting = s.waiting[1:]
	}
}

// releasedAfter returns how long each email has waited that is released after a pause.
func (s *shop) releasedAfter(pause time.Duration) []time.Duration {
	time.Sleep(pause)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.waits)
}

func (s *shop) produce(producer *kgo.Client, partition int32) {
	require.NoError(s.t, producer.ProduceSync(s.t.Context(), &kgo.Record{Partition: partition, Value: []byte("event")}).FirstErr())
}

func (s *shop) commit(partition int32, next int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("events", partition, next, -1)
	require.NoError(s.t, kadm.NewClient(s.client).CommitAllOffsets(s.t.Context(), "g", offsets))
}

// begin opens a transaction with one event in the first partition.
func (s *shop) begin(name string) *kgo.Client {
	producer := s.newClient(kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(s.t, producer.BeginTransaction())
	s.produce(producer, 0)
	return producer
}

func TestAnEmailWaitsWithoutALimitForTheEventsBeforeItAndNoOthers(t *testing.T) {
	inShop(t, func(s *shop) {
		s.produce(s.client, 0)
		s.produce(s.client, 1)
		s.fallDue()
		require.Empty(s.t, s.releasedAfter(3*time.Minute), "no partition has a commit")
		s.produce(s.client, 0)
		s.fallDue()
		s.commit(0, 1)
		require.Empty(s.t, s.releasedAfter(time.Minute), "one partition is unread")
		s.commit(1, 1)
		require.Len(s.t, s.releasedAfter(soon), 1)
		require.Len(s.t, s.releasedAfter(time.Minute), 1, "the first reading does not cover the second email")
		s.commit(0, 2)
		require.Len(s.t, s.releasedAfter(soon), 2)
	})
}

func TestASteadyLagDelaysEachEmailByThatLag(t *testing.T) {
	const lag, emails = 20, 60 // one event and one email a second
	inShop(t, func(s *shop) {
		for second := range int64(emails + lag + 3) {
			s.produce(s.client, 0)
			if second >= lag {
				s.commit(0, second-lag+1)
			}
			if second < emails {
				s.fallDue()
			}
			time.Sleep(time.Second)
		}
		waits := s.releasedAfter(0)
		require.Len(s.t, waits, emails)
		require.GreaterOrEqual(s.t, slices.Min(waits), lag*time.Second)
		require.LessOrEqual(s.t, slices.Max(waits), lag*time.Second+2*soon)
	})
}

func TestNoReleaseOutlivesItsEmails(t *testing.T) {
	inShop(t, func(s *shop) {
		s.fallDue()
		require.Len(s.t, s.releasedAfter(soon), 1)
		time.Sleep(soon)
		require.Zero(s.t, s.gate.DueBy(), "an email that is set back to before the last release must wait too")
	})
}

func TestAnOpenTransactionHoldsNothingUp(t *testing.T) {
	inShop(t, func(s *shop) {
		s.produce(s.client, 0)
		defer s.begin("open").Close()
		s.produce(s.client, 0)
		s.fallDue()
		require.Empty(s.t, s.releasedAfter(time.Minute), "the event before the transaction is unread")
		s.commit(0, 1)
		require.Len(s.t, s.releasedAfter(soon), 1)
	})
}

func TestAnAbortedTransactionWhoseMarkerIsBehindAnOpenOneHoldsNothingUp(t *testing.T) {
	inShop(t, func(s *shop) {
		s.produce(s.client, 0)
		aborted := s.begin("aborted")
		defer aborted.Close()
		open := s.begin("open")
		defer open.Close()
		require.NoError(s.t, aborted.EndTransaction(s.t.Context(), kgo.TryAbort))
		s.fallDue()
		require.Empty(s.t, s.releasedAfter(time.Minute), "the event before the transactions is unread")
		s.commit(0, 1)
		require.Len(s.t, s.releasedAfter(inspectAfter+soon), 1)

		require.NoError(s.t, open.EndTransaction(s.t.Context(), kgo.TryCommit))
		s.fallDue()
		require.Len(s.t, s.releasedAfter(time.Minute), 1, "the committed event is unread")
	})
}

func TestEventsThatKafkaNoLongerHasHoldNothingUp(t *testing.T) {
	for name, lose := range map[string]func(*shop, *kadm.Client){
		"retention": func(s *shop, admin *kadm.Client) {
			var offsets kadm.Offsets
			offsets.AddOffset("events", 1, 1, -1)
			_, err := admin.DeleteRecords(s.t.Context(), offsets)
			require.NoError(s.t, err)
		},
		"a new topic": func(s *shop, admin *kadm.Client) {
			_, err := admin.DeleteTopic(s.t.Context(), "events")
			require.NoError(s.t, err)
			require.NoError(s.t, s.broker.CreateTopic("events", 2, nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				s.produce(s.client, 1)
				s.fallDue()
				require.Empty(s.t, s.releasedAfter(time.Minute))
				lose(s, kadm.NewClient(s.client))
				require.Len(s.t, s.releasedAfter(soon), 1)
			})
		})
	}
}

func TestAConnectionThatFallsSilentReleasesNothing(t *testing.T) {
	inShop(t, func(s *shop) {
		s.produce(s.client, 0)
		s.fallDue()
		time.Sleep(soon)
		var silenced atomic.Bool
		s.broker.ControlKey(int16(kmsg.OffsetFetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			if !silenced.Swap(true) {
				s.broker.SleepControl(func() { time.Sleep(time.Minute) }) // it holds up the other requests of its connection
			}
			return nil, nil, false
		})
		require.Empty(s.t, s.releasedAfter(2*time.Minute))
	})
}

func TestALongWaitKeepsItsOldestReadingAndCoversTheNewestEmail(t *testing.T) {
	const last = 5 * maxReadings
	var pending readings
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for second := int64(1); second <= last; second++ {
		pending.add(at(second), []kafkaclient.Partition{{End: second}})
		require.LessOrEqual(t, len(pending), maxReadings)
	}
	require.Equal(t, at(1), pending.takeReached([]kafkaclient.Partition{{Committed: 1, End: last}}))
	require.Equal(t, at(last), pending.takeReached([]kafkaclient.Partition{{Committed: last, End: last}}))
}
