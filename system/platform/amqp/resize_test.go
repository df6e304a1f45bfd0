package amqp

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func (b *broker) consumers(q string) int {
	ch := b.channel()
	defer func() { _ = ch.Close() }()
	state, err := ch.QueueDeclarePassive(q, true, false, false, false, nil)
	require.NoError(b.t, err)
	return state.Consumers
}

func TestResizeAddsConsumersAndRemovesThemWithoutLosingAnAck(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	const n = 50
	b.put(q, ids(n)...)
	started, done, release := newCollector(), newCollector(), make(chan struct{})
	r := startConsumer(t, ConsumerConfig{
		Config: Config{URLs: []string{b.url}}, Queue: q, Consumers: 1, MaxConsumers: 4, Prefetch: 10,
		Handle: func(ctx context.Context, d *Delivery) {
			started.c <- d
			select {
			case <-release:
			case <-ctx.Done():
			}
			assert.NoError(t, d.Ack())
			done.c <- d
		},
	}, patience)
	started.next(t)
	testwait.Until(t, func() bool { return b.ready(q) == n-10 }, "one consumer holds 10")

	r.Resize(100)
	for range 3 {
		started.next(t)
	}
	testwait.Until(t, func() bool { return b.ready(q) == n-40 }, "three more hold 10 each")

	r.Resize(0)
	testwait.Until(t, func() bool { return b.ready(q) == n-13 }, "they requeue what no handler has seen")
	require.Empty(t, started.c)
	require.True(t, r.Connected())
	r.Resize(2)
	testwait.Until(t, func() bool { return b.ready(q) == n-23 }, "one is added again although its handler still runs")
	r.Resize(0)
	close(release)
	seen := map[string]bool{}
	for range n {
		seen[done.next(t).MessageID] = true
	}
	require.Len(t, seen, n)
	testwait.Until(t, func() bool { return b.consumers(q) == 1 }, "one consumer is left")

	r.Resize(3)
	testwait.Until(t, func() bool { return b.consumers(q) == 3 }, "they can be added again")
	r.stop()
	require.NoError(t, <-r.done)
	require.Empty(t, done.c)
	require.Empty(t, b.leftover(q))
	require.NotContains(t, r.states.all(), StateLost)
}
