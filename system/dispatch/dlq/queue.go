package dlq

import (
	"context"
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/contract"
	"mailproof/system/platform/amqp"
)

// BrokerQueue is the dead-letter queue in RabbitMQ. Each call has a connection of
// its own, because closing it is what returns messages to the queue.
type BrokerQueue struct {
	URLs []string
	Name string // of the connections, for RabbitMQ's tools
}

const (
	// answerLimit limits the wait for one batch.
	answerLimit = 10 * time.Second
	// browseBatch is the number of dead letters that share one database query.
	browseBatch = 100
)

// Count returns the number of dead letters that no connection holds.
func (q BrokerQueue) Count(ctx context.Context) (count int, err error) {
	err = q.open(ctx, func(_ session, n int) error { count = n; return nil })
	return count, err
}

// Browse implements [Queue].
func (q BrokerQueue) Browse(ctx context.Context, do func([]DeadLetter) error) error {
	return q.open(ctx, func(s session, left int) error {
		for left > 0 {
			deadLetters, err := s.get(ctx, min(left, browseBatch))
			if err != nil || len(deadLetters) == 0 { // none: another process holds the rest
				return err
			}
			if err := do(deadLetters); err != nil {
				return err
			}
			left -= len(deadLetters)
		}
		return nil
	})
}

type session struct {
	conn *amqp.Connection
	ch   *amqp091.Channel
}

// open calls do with a new session and the number of dead letters.
func (q BrokerQueue) open(ctx context.Context, do func(s session, deadLetters int) error) error {
	conn, err := amqp.Dial(ctx, q.URLs, q.Name)
	if err != nil {
		return fmt.Errorf("connect to RabbitMQ: %w", err)
	}
	s, deadLetters := session{conn: conn}, 0
	err = conn.Within(ctx, answerLimit, func(context.Context) error {
		if s.ch, err = conn.Channel(); err != nil {
			return err
		}
		declared, err := s.ch.QueueDeclarePassive(contract.QueueDLQ, true, false, false, false, nil)
		deadLetters = declared.Messages
		return err
	})
	if err == nil {
		err = do(s, deadLetters)
	}
	if closeErr := conn.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return fmt.Errorf("browse %s: %w", contract.QueueDLQ, err)
	}
	return nil
}

func (s session) get(ctx context.Context, most int) (deadLetters []DeadLetter, err error) {
	err = s.conn.Within(ctx, answerLimit, func(context.Context) error {
		for len(deadLetters) < most {
			d, ok, err := s.ch.Get(contract.QueueDLQ, false)
			if err != nil || !ok {
				return err
			}
			deadLetters = append(deadLetters, DeadLetter{Body: d.Body, Cause: cause(d.Headers), Remove: func() error { return d.Ack(false) }})
		}
		return nil
	})
	return deadLetters, err
}

// cause returns the reason in the first entry of x-death, which is the newest one.
// RabbitMQ 3.10 has no x-last-death-reason.
func cause(headers amqp091.Table) string {
	deaths, _ := headers["x-death"].([]any)
	if len(deaths) == 0 {
		return ""
	}
	newest, _ := deaths[0].(amqp091.Table)
	reason, _ := newest["reason"].(string)
	return reason
}
