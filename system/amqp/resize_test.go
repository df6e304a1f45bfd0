package amqp

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
	const n = 30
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
	eventually(t, "one consumer holds 10", func() bool { return b.ready(q) == n-10 })

	r.Resize(100)
	for range 3 {
		started.next(t)
	}
	eventually(t, "three more hold 2 each", func() bool { return b.ready(q) == n-16 })

	r.Resize(0)
	eventually(t, "they requeue what no handler has seen", func() bool { return b.ready(q) == n-13 })
	require.Empty(t, started.c)
	require.True(t, r.Connected())
	close(release)
	seen := map[string]bool{}
	for range n {
		seen[done.next(t).MessageID] = true
	}
	require.Len(t, seen, n)
	eventually(t, "one consumer is left", func() bool { return b.consumers(q) == 1 })

	r.Resize(3)
	eventually(t, "they can be added again", func() bool { return b.consumers(q) == 3 })
	r.stop()
	require.NoError(t, <-r.done)
	require.Empty(t, done.c)
	require.Empty(t, b.leftover(q))
	require.NotContains(t, r.states.all(), StateLost)
}
