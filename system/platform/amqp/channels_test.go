package amqp

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/rabbitmq"
	"mailproof/internal/testwait"
)

func startGrowingConsumer(t *testing.T, url, queue string) *running {
	r := startConsumer(t, ConsumerConfig{
		Config: Config{URLs: []string{url}}, Queue: queue, Consumers: 2, MaxConsumers: 22, Prefetch: 1,
		Handle: func(_ context.Context, d *Delivery) { _ = d.Ack() },
	}, patience)
	r.states.await(t, StateConnected)
	return r
}

func TestConsumersStayBelowTheNegotiatedChannelLimit(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	const allowed = 6
	r := startGrowingConsumer(t, fmt.Sprint(b.url, "?channel_max=", allowed+spareChannels), q)
	for range 3 { // the channels of removed consumers are free again
		r.Resize(22)
		testwait.Until(t, func() bool { return b.consumers(q) >= allowed }, "the consumers are added")
		b.put(q, ids(5)...)
		require.Equal(t, allowed, b.consumers(q))
		r.Resize(0)
		testwait.Until(t, func() bool { return b.consumers(q) == 2 }, "the consumers are removed")
	}
	require.NotContains(t, r.states.all(), StateLost)
}

// RabbitMQ treats a user's limit like channel_max_per_node, which 3.10 lacks and which would hit the other tests.
func TestConsumersStayBelowAChannelLimitThatClosedTheirConnection(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	user := name("limited")
	cluster := rabbit(t).(*rabbitmq.Cluster)
	_, err := cluster.Ctl(t.Context(), cluster.Members[0], "eval", fmt.Sprintf(`User = <<%q>>, All = <<".*">>,
		ok = rabbit_auth_backend_internal:add_user(User, User, User),
		ok = rabbit_auth_backend_internal:set_permissions(User, <<"/">>, All, All, All, User),
		ok = rabbit_auth_backend_internal:set_user_limits(User, #{<<"max-channels">> => 11}, User).`, user))
	require.NoError(t, err)
	limited, err := url.Parse(b.url)
	require.NoError(t, err)
	limited.User = url.UserPassword(user, user)

	r := startGrowingConsumer(t, limited.String(), q)
	isLost := func() bool { return slices.Contains(r.states.all(), StateLost) }
	size := 2
	for !isLost() {
		size++
		r.Resize(size)
		testwait.Until(t, func() bool { return b.consumers(q) == size || isLost() }, "consumer %d is added or refused", size)
	}
	r.Resize(22)
	r.states.await(t, StateConnected)
	testwait.Until(t, func() bool { return b.consumers(q) > 2 }, "some consumers are added again")
	b.put(q, ids(20)...)
	require.True(t, r.Connected())
	require.LessOrEqual(t, b.consumers(q), 2+(size-2)/2)
}

func TestAProbeWithoutAFreeChannelIsNoSilence(t *testing.T) {
	t.Parallel()
	d, err := newDialer(Config{URLs: []string{brokerURL(t) + "?channel_max=1"}}.withDefaults())
	require.NoError(t, err)
	conn, err := d.dial(t.Context())
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	_, err = conn.Channel()
	require.NoError(t, err)

	conn.probes.Store(1)
	require.ErrorIs(t, conn.probe(ProbeQueue, false), amqp091.ErrChannelMax)
	require.Empty(t, conn.answers, "an unanswered probe holds the last channel")

	conn.probes.Store(0)
	require.ErrorIs(t, conn.probe(ProbeQueue, false), amqp091.ErrChannelMax)
	require.Len(t, conn.answers, 1)
}
