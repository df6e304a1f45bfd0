// Package lanes turns notifyd's settings into the size of each lane, and connects a lane's workers to its queues.
// notifyd and the simulation both use it, so that the simulation has the production wiring.
package lanes

import (
	"context"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/standby"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/amqp"
)

// ackWithin is how long acks of tickets and marketing emails are collected.
const ackWithin = 50 * time.Millisecond

// Size is the size of one lane in one process.
type Size struct {
	Type                          contract.MailType
	Consumers, Prefetch, Parallel int
	MaxConsumers                  int // its workers in a burst; 0: the lane does not grow
	AckWithin                     time.Duration
}

// SizeOf returns the size of a type's lane.
func SizeOf(cfg config.Config, t contract.MailType) Size {
	s := Size{Type: t, Prefetch: cfg.TicketPrefetch, Parallel: 1}
	switch t {
	case contract.TicketConfirmation:
		s.Consumers = cfg.TicketConsumers
		s.MaxConsumers = cfg.TicketMaxConsumers
		s.AckWithin = ackWithin
	case contract.Marketing:
		s.Consumers = cfg.MarketingConsumers
		s.Prefetch = cfg.MarketingPrefetch
		s.Parallel = cfg.MarketingParallel
		s.AckWithin = ackWithin
	case contract.Urgent:
		s.Consumers = cfg.UrgentConsumers
		s.MaxConsumers = cfg.UrgentMaxConsumers
	case contract.UrgentTextMessage:
		s.Consumers = cfg.UrgentConsumers
	case contract.TextMessage:
		s.Consumers = cfg.SMSConsumers
	case contract.Transactional:
		s.Consumers = cfg.TransactionalConsumers
	}
	return s
}

// Workers is their highest number.
func (s Size) Workers() int { return max(s.Consumers, s.MaxConsumers) * s.Parallel }

// consumersFor returns the consumers of a lane that has grown to so many workers. Added workers share a consumer, and so
// its acks. Each has one delivery ahead, so that a backlog stays in the queue for other processes.
func (s Size) consumersFor(workers int) int {
	added := max(0, workers-s.Consumers)
	perConsumer := max(1, s.Prefetch/2)
	return s.Consumers + (added+perConsumer-1)/perConsumer
}

// SlowSends returns the places for slow attempts, at most limit: those that fill the
// prefetch windows would stop the lane.
func (s Size) SlowSends(limit int) int {
	return max(1, min(limit, s.Consumers*(s.Prefetch-s.Parallel)))
}

// Connect returns the consumer of a lane's queue, and for marketing that of the chunks too. session configures
// the connection for a duty, and rows reads the rows of a chunk.
func (s Size) Connect(
	w *worker.Worker, session func(duty string) amqp.Config, rows func(context.Context, []uuid.UUID) ([]delivery.Row, error),
) []*amqp.Consumer {
	single := amqp.ConsumerConfig{
		Config: session("lane " + s.Type.Lane()), Queue: s.Type.Queue(), Consumers: s.Consumers, Prefetch: s.Prefetch,
		Parallel: s.Parallel, MaxConsumers: s.consumersFor(s.MaxConsumers), AckWithin: s.AckWithin, Handle: w.Handle,
	}
	if s.Type != contract.Marketing {
		c := amqp.NewConsumer(single)
		w.Grow(s.Consumers, s.Workers(), func(workers int) { c.Resize(s.consumersFor(workers)) })
		return []*amqp.Consumer{c}
	}
	chunks := worker.NewChunks(w, s.Workers(), rows)
	prefetch := worker.ChunkPrefetch(s.Workers())
	single.Handle = chunks.HandleOne
	return []*amqp.Consumer{amqp.NewConsumer(single), amqp.NewConsumer(amqp.ConsumerConfig{
		Config: session("lane marketing chunks"), Queue: contract.QueueChunks, Consumers: 1, Prefetch: prefetch,
		Parallel: prefetch, Handle: chunks.Handle,
	})}
}

// Standby adds a lane and the consumers from [Size.Connect] to the watch that may withdraw it.
// It returns the lane for a [Supervisor].
func Standby(watch *standby.Watch, w *worker.Worker, consumers []*amqp.Consumer) Lane {
	lane := Lane{worker: w}
	intakes := make([]standby.Intake, len(consumers))
	for i, c := range consumers {
		shared := &sharedIntake{consumer: c}
		intakes[i] = shared
		lane.intakes = append(lane.intakes, shared)
	}
	w.Standby(watch, intakes...)
	return lane
}
