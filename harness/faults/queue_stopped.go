package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// queueStopper is a RabbitMQ whose quorum queues can be stopped one by one.
type queueStopper interface {
	StopQueue(ctx context.Context, vhost, queue string, stop bool) (members int, err error)
}

// queueStopped stops one queue while the broker goes on working, as when that queue has lost its majority.
func queueStopped(s Site, p Params) Outage {
	queue := cmp.Or(p.Queue, ticketQueue)
	broker, ok := s.Stack.RabbitMQ().(queueStopper)
	if !ok {
		return Outage{Unavailable: errors.New("this RabbitMQ cannot stop a single queue")}
	}
	start := func(ctx context.Context) error {
		_, err := broker.StopQueue(ctx, s.Vhost, queue, false)
		return err
	}
	return Outage{
		Target: "RabbitMQ queue " + queue, Cleanup: start,
		Inject: func(ctx context.Context) (Witness, error) {
			members, err := broker.StopQueue(ctx, s.Vhost, queue, true)
			if err != nil {
				return Witness{}, err
			}
			if members == 0 {
				return Witness{}, fmt.Errorf("no member of queue %s was running", queue)
			}
			if err := For(p.Lasts)(ctx); err != nil {
				return Witness{}, err
			}
			text := fmt.Sprintf("the broker stopped all %d members of %s for %s", members, queue, p.Lasts)
			return Witness{Text: text, Count: 1}, start(ctx)
		},
	}
}
