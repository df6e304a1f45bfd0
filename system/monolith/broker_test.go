package monolith

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/provider"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/platform/amqp"
)

// LAB-T2, LAB-T3, A1-03: wake-ups over a real RabbitMQ.
func TestLabWakeUpOverRabbitMQ(t *testing.T) {
	t.Parallel()
	spec := infra.Spec{LogDir: t.TempDir(), RabbitMQ: true, RabbitNodes: 1}
	parts, err := provider.Select(provider.Auto, spec)
	require.NoError(t, err)
	stack, err := parts.Start(t.Context(), spec)
	require.NoError(t, err)
	defer func() { require.NoError(t, stack.Stop(context.Background())) }()
	url := stack.RabbitMQ().URLs("")[0]

	s := startShop(t, map[string]string{"AMQP_URLS": url, "POLL": "1h"})
	s.eventually("the service is connected to RabbitMQ", func() bool { return s.broker.publisher.Connected() && s.broker.consumer.Connected() })
	began := time.Now()
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	t.Logf("woken by RabbitMQ, sent after %s", time.Since(began).Round(time.Millisecond))
	s.stop()

	s = newShop(t, map[string]string{"AMQP_URLS": url}) // nobody consumes the wake-ups
	running, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.broker.publisher.Run(running) }()
	defer func() { stop(); require.NoError(t, <-ended) }()
	go s.broker.run(running)
	s.eventually("the publisher is connected to RabbitMQ", s.broker.publisher.Connected)
	depth := &sweeper.BrokerDepth{URLs: []string{url}, Name: "lab"}
	defer depth.Close()
	waiting := func() int {
		n, _, err := depth.Depth(t.Context(), wakeQueue)
		require.NoError(t, err)
		return n
	}
	t.Run("T3 after the commit", func(t *testing.T) {
		s.exec(`ALTER TABLE notifications ADD CONSTRAINT broken CHECK (booking_id <> 'T3')`)
		_, err := s.Place(t.Context(), "T3", details("ann"))
		require.Error(t, err)
		require.Equal(t, outcome{}, s.left("T3", waiting()), "after a rollback")
		_, err = s.Place(t.Context(), "T3b", details("ann"))
		require.NoError(t, err)
		s.eventually("the wake-up is in the queue", func() bool { return waiting() == 1 })
		require.Equal(t, outcome{1, 1, 1}, s.left("T3b", 1))
	})
	t.Run("T2 inside the transaction", func(t *testing.T) {
		require.Error(t, s.placing("T2", func(pgx.Tx) error {
			require.NotErrorIs(t, s.broker.publish(t.Context()), amqp.ErrNotSent) // a busy broker confirms it late
			return errLater
		}))
		s.eventually("the wake-up is in the queue", func() bool { return waiting() == 2 })
		require.Equal(t, outcome{0, 0, 1}, s.left("T2", waiting()-1), "a wake-up without an order")
	})
	t.Run("A1-03 RabbitMQ accepts nothing", func(t *testing.T) {
		rabbit := stack.RabbitMQ()
		require.NoError(t, rabbit.Alarm(t.Context(), rabbit.Nodes()[0], true))
		fastest := time.Hour
		for _, id := range []string{"alarm1", "alarm2", "alarm3"} {
			began := time.Now()
			_, err := s.Place(t.Context(), id, details("ann"))
			require.NoError(t, err)
			fastest = min(fastest, time.Since(began))
		}
		require.Less(t, fastest, wakeTimeout, "if orders waited for RabbitMQ, each would take so long")
	})
}
