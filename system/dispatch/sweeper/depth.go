package sweeper

import (
	"context"
	"fmt"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/platform/amqp"
)

// BrokerDepth asks RabbitMQ how long a queue is, over a connection of its own, because a timeout
// closes the connection.
type BrokerDepth struct {
	URLs []string
	Name string // of the connection, for RabbitMQ's tools

	mu   sync.Mutex
	conn *amqp.Connection
}

// depthLimit limits the wait for one answer.
const depthLimit = 5 * time.Second

// Depth counts the messages that wait for a consumer, and the consumers. Messages
// in the consumers' prefetch windows are not counted.
func (b *BrokerDepth) Depth(ctx context.Context, queue string) (ready, consumers int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn == nil || b.conn.IsClosed() {
		if b.conn, err = amqp.Dial(ctx, b.URLs, b.Name); err != nil {
			return 0, 0, fmt.Errorf("length of %s: %w", queue, err)
		}
	}
	var q amqp091.Queue
	err = b.conn.Within(ctx, depthLimit, func(context.Context) error {
		ch, err := b.conn.Channel()
		if err != nil {
			return err
		}
		defer func() { _ = ch.Close() }() // a missing queue has closed it
		q, err = ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		return err
	})
	if err != nil {
		return 0, 0, fmt.Errorf("length of %s: %w", queue, err)
	}
	return q.Messages, q.Consumers, nil
}

func (b *BrokerDepth) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		_ = b.conn.Close() // nothing is lost with it
		b.conn = nil
	}
}
