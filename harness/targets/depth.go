package targets

import (
	"context"
	"errors"
	"fmt"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// Depths reads the length of the main queues over a kept channel, cheaply enough for twice a
// second. rabbitmqctl needs half a second of CPU time, and its figures may be five seconds old.
type Depths struct {
	queues  *Queues
	conn    *amqp091.Connection
	channel *amqp091.Channel
}

// Read returns the number of emails whose messages wait for a consumer, by queue. Chunks count as full
// ones, for the marketing queue. A queue whose leader did not answer is left out. An error says that the broker did not
// answer; the next Read dials again.
func (d *Depths) Read(ctx context.Context) (map[string]int, error) {
	depths, err := d.read(queueTicket, queueMarketing, queueChunks)
	if err != nil {
		return nil, err
	}
	return withChunks(depths), ctx.Err()
}

// Tickets is the depth of the tickets' queue, which every release has. It is 0 if the leader did not answer.
func (d *Depths) Tickets() (int, error) {
	depths, err := d.read(queueTicket)
	return depths[queueTicket], err
}

func (d *Depths) read(queues ...string) (map[string]int, error) {
	if d.channel == nil {
		var err error
		if d.conn, d.channel, err = d.queues.channel(); err != nil {
			return nil, fmt.Errorf("depths of the queues: %w", err)
		}
	}
	depths := map[string]int{}
	for _, queue := range queues {
		// A passive declaration changes nothing and is answered by the leader.
		q, err := d.channel.QueueDeclarePassive(queue, true, false, false, false, nil)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("depth of %s: %w", queue, err), d.Close())
		}
		if leaderAnswered(q) {
			depths[queue] = q.Messages
		}
	}
	return depths, nil
}

func withChunks(depths map[string]int) map[string]int {
	chunks, known := depths[queueChunks]
	delete(depths, queueChunks)
	if _, alsoKnown := depths[queueMarketing]; known && alsoKnown {
		depths[queueMarketing] += chunks * maxChunk
	} else {
		delete(depths, queueMarketing)
	}
	return depths
}

// leaderAnswered reports whether a passive declaration says anything about its
// quorum queue. RabbitMQ reports no messages and no consumers if the leader does
// not answer within 250 ms. The services always consume these queues, so a true
// report counts a consumer.
func leaderAnswered(q amqp091.Queue) bool { return q.Messages > 0 || q.Consumers > 0 }

// Close ends the connection; a Read after it opens another.
func (d *Depths) Close() error {
	conn := d.conn
	d.conn, d.channel = nil, nil
	if conn == nil {
		return nil
	}
	if err := conn.Close(); err != nil && !errors.Is(err, amqp091.ErrClosed) {
		return fmt.Errorf("depths of the queues: %w", err)
	}
	return nil
}
