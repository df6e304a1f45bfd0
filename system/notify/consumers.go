package notify

import (
	"time"

	"mailproof/system/amqp"
	"mailproof/system/contract"
	"mailproof/system/internal/ticketchunk"
	"mailproof/system/notify/worker"
)

// consumersOf returns the consumer of a lane's queue, and for tickets and marketing that of the chunks too.
func (s *service) consumersOf(l laneSpec, w *worker.Worker) []*amqp.Consumer {
	t := l.mailType
	single := amqp.ConsumerConfig{
		Config: s.amqp("lane "+t.Lane(), t), Queue: t.Queue(), Consumers: l.consumers, Prefetch: l.prefetch, Parallel: l.parallel,
		MaxConsumers: l.maxConsumers, AckWithin: l.ackWithin, Handle: w.Handle,
	}
	var consumers []*amqp.Consumer
	resizeChunks := func(int) {}
	withChunks := func(chunks *worker.Chunks, queue string, prefetch int, ackWithin time.Duration) {
		single.Handle = chunks.HandleOne
		consumers = append(consumers, amqp.NewConsumer(amqp.ConsumerConfig{
			Config: s.amqp("lane "+t.Lane()+" chunks", t), Queue: queue, Consumers: 1, Prefetch: prefetch, Parallel: prefetch,
			AckWithin: ackWithin, Handle: chunks.Handle,
		}))
	}
	switch t {
	case contract.Marketing:
		withChunks(worker.NewChunks(w, l.workers(), s.marketingStore.ByIDs), contract.QueueChunks, worker.ChunkPrefetch(l.workers()), 0)
	case contract.TicketConfirmation:
		chunks := worker.NewChunks(w, l.workers(), s.store.ByIDs)
		resizeChunks = func(workers int) { chunks.Resize(max(workers, ticketchunk.Workers)) }
		resizeChunks(l.consumers)
		withChunks(chunks, ticketchunk.Queue, ticketchunk.Prefetch(l.workers()), l.ackWithin)
	}
	c := amqp.NewConsumer(single)
	if l.maxConsumers > l.consumers {
		w.Grow(l.consumers, l.maxConsumers, func(workers int) { c.Resize(workers); resizeChunks(workers) })
	}
	return append(consumers, c)
}
