package amqp

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestAPausedConsumerReturnsItsDeliveriesAndStaysConnected(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	const n = 12
	b.put(q, ids(n)...)
	started := newCollector()
	release := make(chan struct{})
	var acks atomic.Bool
	r := startConsumer(t, ConsumerConfig{
		Config: Config{URLs: []string{b.url}}, Queue: q, Consumers: 2, MaxConsumers: 3, Prefetch: 3,
		Handle: func(ctx context.Context, d *Delivery) {
			d.LeavePlace()
			started.c <- d
			select {
			case <-release:
			case <-ctx.Done():
			}
			if acks.Load() {
				assert.NoError(t, d.Ack())
			}
		},
	}, patience)
	r.Resize(3)
	for range 3 * 3 {
		started.next(t)
	}

	require.NoError(t, r.Pause(t.Context()))
	close(release)
	testwait.Until(t, func() bool { return b.ready(q) == n }, "all are back in the queue")
	require.Empty(t, started.c)
	require.True(t, r.Connected())

	acks.Store(true)
	r.TakeOne()
	started.next(t)
	testwait.Until(t, func() bool { return b.consumers(q) == 0 && b.ready(q) == n-1 }, "it is paused again")

	r.Resume()
	for range n - 1 {
		require.LessOrEqual(t, started.next(t).DeliveryCount, int64(1))
	}
	testwait.Until(t, func() bool { return b.consumers(q) == 3 }, "all consume again")
	r.stop()
	require.NoError(t, <-r.done)
	require.Empty(t, b.leftover(q))
	require.NotContains(t, r.states.all(), StateLost)
}
