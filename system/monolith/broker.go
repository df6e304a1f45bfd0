package monolith

import (
	"context"
	"log/slog"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/platform/amqp"
)

const (
	wakeQueue   = "order.wake-ups"
	wakeTimeout = time.Second
)

// broker carries wake-ups over RabbitMQ, for a team that has one already. A lost wake-up
// delays an email until the next poll.
type broker struct {
	publisher *amqp.Publisher
	consumer  *amqp.Consumer
	wanted    chan struct{} // holds one wake-up at most: the workers look at all orders
	log       *slog.Logger
}

func newBroker(cfg Config, wake func(), log *slog.Logger) *broker {
	link := func(duty string) amqp.Config {
		return amqp.Config{
			URLs: cfg.AMQPURLs, Name: "monolithd-" + cfg.Instance + " " + duty, ConfirmTimeout: wakeTimeout, Log: log,
			ProbeQueue: "order.probe",
			Setup: func(_ context.Context, ch amqp.Declarer) error {
				// More wake-ups than workers change nothing, so an old one may go.
				_, err := ch.QueueDeclare(wakeQueue, true, false, false, false, amqp091.Table{"x-queue-type": "quorum", "x-max-length": 1000})
				return err
			},
		}
	}
	return &broker{
		log: log, wanted: make(chan struct{}, 1), publisher: amqp.NewPublisher(link("publisher")),
		consumer: amqp.NewConsumer(amqp.ConsumerConfig{
			Config: link("consumer"), Queue: wakeQueue, Consumers: 1, Prefetch: 100, Parallel: 1, AckWithin: 50 * time.Millisecond,
			Handle: func(_ context.Context, d *amqp.Delivery) {
				wake()
				_ = d.Ack() // if the session has ended, the wake-up comes again
			},
		}),
	}
}

// wake must be called after the commit. It does not wait: RabbitMQ must cost a customer
// nothing (A1-03).
func (b *broker) wake() {
	select {
	case b.wanted <- struct{}{}:
	default:
	}
}

// run publishes wake-ups until ctx ends. A failure is only logged, because the orders are stored
// and their emails will be sent.
func (b *broker) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.wanted:
		}
		if err := b.publish(ctx); err != nil && ctx.Err() == nil {
			b.log.Warn("wake-up not published, the emails are sent after the next poll", "error", err)
		}
	}
}

func (b *broker) publish(ctx context.Context) error {
	if !b.publisher.Connected() {
		return amqp.ErrNotSent
	}
	ctx, cancel := context.WithTimeout(ctx, wakeTimeout)
	defer cancel()
	return b.publisher.Publish(ctx, []amqp.Message{{RoutingKey: wakeQueue, Body: []byte(`{}`)}})[0]
}
