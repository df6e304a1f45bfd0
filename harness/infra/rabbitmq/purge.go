package rabbitmq

import (
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Purge removes the messages that wait in the queues, and counts them. It skips a queue that does not exist, because
// another fault may have deleted it.
func Purge(conn *amqp.Connection, queues []string) (purged int, err error) {
	for _, queue := range queues {
		n, err := purge(conn, queue)
		if err != nil {
			return purged, err
		}
		purged += n
	}
	return purged, nil
}

// purge uses a channel of its own, because RabbitMQ closes the channel that names a missing queue.
func purge(conn *amqp.Connection, queue string) (int, error) {
	ch, err := conn.Channel()
	if err != nil {
		return 0, err
	}
	defer func() { _ = ch.Close() }() // the purge has been answered
	n, err := ch.QueuePurge(queue, false)
	if refusal, ok := errors.AsType[*amqp.Error](err); ok && refusal.Code == amqp.NotFound {
		return 0, nil
	}
	return n, err
}
