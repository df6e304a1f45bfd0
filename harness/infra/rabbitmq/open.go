package rabbitmq

import (
	"context"
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// openTimeout limits the handshake with a node that may be unavailable.
const openTimeout = 5 * time.Second

// Open opens a connection with a channel, as a client does.
func Open(ctx context.Context, url string) (*amqp.Connection, *amqp.Channel, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	conn, err := dial(ctx, url)
	if err != nil {
		return nil, nil, err
	}
	ch, err := conn.Channel()
	if err != nil {
		return nil, nil, errors.Join(err, conn.CloseDeadline(time.Now().Add(time.Second)))
	}
	return conn, ch, nil
}
