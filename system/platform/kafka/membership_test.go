package kafka

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/internal/testwait"
	"mailproof/system/platform/retry"
)

// testGroup is a group whose sessions outlast every test, on a topic with one event.
type testGroup struct {
	*testing.T
	brokers []string
	admin   *kadm.Client
}

func newTestGroup(t *testing.T) testGroup {
	broker := fakeKafka(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "events"), kfake.GroupMaxSessionTimeout(24*time.Hour))
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("event")).FirstErr())
	return testGroup{T: t, brokers: broker.ListenAddrs(), admin: kadm.NewClient(client)}
}

func (g testGroup) start(handler Handler, ping func(context.Context) error) (c *Consumer, stop func()) {
	if handler.Handle == nil {
		handler.Handle = func(context.Context, []*kgo.Record) error { return nil }
	}
	log := slog.New(slog.DiscardHandler)
	c = NewConsumer(Config{
		Brokers: g.brokers, Topic: "events", Group: "g", Member: "m", SessionTimeout: 24 * time.Hour,
		Handler: handler, Ping: ping, Retry: retry.Retrier{Backoff: retry.Default(), Log: log}, Log: log,
	})
	c.leaveAfter = 20 * time.Millisecond
	ctx, cancel := context.WithCancel(g.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(g, <-done)
	})
	g.Cleanup(stop)
	return c, stop
}

func (g testGroup) isEmpty() bool {
	groups, err := g.admin.DescribeGroups(g.Context(), "g")
	require.NoError(g, err)
	return len(groups["g"].Members) == 0
}

func (g testGroup) hasCommitted() bool {
	offsets, err := g.admin.FetchOffsets(g.Context(), "g")
	return err == nil && offsets["events"][0].At == 1
}

// handlerServer is a server that the handler needs.
type handlerServer struct {
	down     atomic.Bool
	failures atomic.Int32
}

func (s *handlerServer) call(context.Context) error {
	if !s.down.Load() {
		return nil
	}
	s.failures.Add(1)
	return errors.New("the server is down")
}

func TestMemberLeavesWhenItStops(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	_, stop := g.start(Handler{}, nil)
	testwait.Until(t, g.hasCommitted, "the event is committed")
	stop()
	testwait.Until(t, g.isEmpty, "it has left")
}

func TestMemberJoinsOnlyOnceItsHandlerWorks(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	var server handlerServer
	server.down.Store(true)
	c, _ := g.start(Handler{Works: server.call}, nil)
	testwait.Until(t, func() bool { return server.failures.Load() >= 3 }, "it waits")
	require.True(t, g.isEmpty())
	require.ErrorContains(t, c.Health(), "the server is down")
	require.Positive(t, c.Busy(), "the rule ConsumerStuck sees it")
	server.down.Store(false)
	testwait.Until(t, g.hasCommitted, "the event is committed")
}

func TestMemberWithoutEventsLeavesDuringAnOutage(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	var server handlerServer
	c, _ := g.start(Handler{}, server.call)
	testwait.Until(t, g.hasCommitted, "the event is committed")
	server.down.Store(true)
	testwait.Until(t, func() bool { return g.isEmpty() && c.Health() != nil }, "it has left")
	server.down.Store(false)
	testwait.Until(t, func() bool { return c.Health() == nil }, "it is back")
	require.Zero(t, c.Busy())
}

func TestMemberLeavesItsBatchUncommitted(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	var server handlerServer
	var first sync.Once
	c, _ := g.start(Handler{Works: server.call, Handle: func(ctx context.Context, _ []*kgo.Record) error {
		first.Do(func() { server.down.Store(true) })
		return server.call(ctx)
	}}, nil)
	<-c.Ready()
	testwait.Until(t, g.isEmpty, "it has left")
	require.False(t, g.hasCommitted())
	server.down.Store(false)
	testwait.Until(t, g.hasCommitted, "the event is read again")
}

// RabbitMQ can accept a connection, and confirm nothing.
func TestMemberStaysOutsideUntilItCanFinish(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t)
	var calls atomic.Int32
	repaired := make(chan struct{})
	g.start(Handler{Finish: func(ctx context.Context) error {
		calls.Add(1)
		select {
		case <-repaired:
			return retry.Sleep(ctx, 100*time.Millisecond) // still longer than leaveAfter
		case <-ctx.Done():
			return ctx.Err()
		}
	}}, nil)
	testwait.Until(t, func() bool { return calls.Load() == 2 && g.isEmpty() }, "it tries again from outside")
	require.False(t, g.hasCommitted())
	close(repaired)
	testwait.Until(t, g.hasCommitted, "a batch that is only slow is committed")
}

func TestMemberStaysWhileAllAreBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblocked := time.Now().Add(time.Hour)
		c := NewConsumer(Config{
			Blocked: func() bool { return time.Now().Before(unblocked) },
			Handler: Handler{Finish: func(ctx context.Context) error { return retry.Sleep(ctx, 2*time.Hour) }},
		})
		member, leave := context.WithCancelCause(t.Context())
		c.giveUp = leave
		require.Error(t, c.finish(member))
		require.ErrorIs(t, context.Cause(member), errUnfinished)
		require.InDelta(t, 31, time.Since(unblocked).Seconds(), 1, "it leaves only when it is stuck for another reason")
	})
}
