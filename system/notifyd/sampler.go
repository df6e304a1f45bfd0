package notifyd

import (
	"context"
	"fmt"
	"strconv"

	"mailproof/system/contract"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/intake/lostevents"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/observe"
	"mailproof/system/wiring"
)

// sampler exports the gauges that only the pipeline has. If a source does not answer, its gauges
// are removed and the others are still sampled.
type sampler struct {
	wiring.Process
	depth      *sweeper.BrokerDepth // not shared with the sweeper, because its calls block each other
	lag        observe.Lag
	lostEvents *lostevents.Watch
	types      []contract.MailType
}

func newSampler(c *connections) *sampler {
	return &sampler{
		Process: c.shared(), depth: &sweeper.BrokerDepth{URLs: c.cfg.AMQPURLs},
		lag: observe.Lag{
			Brokers: c.cfg.KafkaBrokers, KafkaOpts: c.cfg.KafkaOpts(), Group: c.cfg.KafkaGroup, Topic: c.cfg.KafkaTopic,
			ClientID: "notifyd-" + c.cfg.Instance + "-lag",
		},
		lostEvents: unreadWatch(c),
		types:      lanes.Types(c.cfg),
	}
}

func (s *sampler) close() {
	s.depth.Close()
	s.lag.Close()
}

func (s *sampler) round(ctx context.Context) {
	s.sampleTopic(ctx) // first, because new events can soon hide a loss
	s.Sample(ctx, "database", s.parked, metrics.ParkedEvents)
	s.Sample(ctx, "rabbitmq", s.queues, metrics.QueueMessages, metrics.QueueConsumers)
}

// sampleTopic compares the topic with the positions that were saved before.
func (s *sampler) sampleTopic(ctx context.Context) {
	var saved lostevents.Positions
	s.Sample(ctx, "database", func(ctx context.Context) (err error) {
		saved, err = s.lostEvents.Load(ctx)
		return err
	})
	var topic lostevents.Topic
	s.Sample(ctx, "kafka", func(ctx context.Context) (err error) {
		topic, err = s.events(ctx)
		return err
	}, metrics.KafkaLag, metrics.KafkaCommitted)
	if saved != nil && len(topic.Partitions) > 0 {
		s.Sample(ctx, "database", func(ctx context.Context) error { return s.lostEvents.Sample(ctx, saved, topic) })
	}
}

func (s *sampler) parked(ctx context.Context) error {
	var parked int64
	if err := s.Pool.QueryRow(ctx, `SELECT count(*) FROM parked_events WHERE decided_at IS NULL`).Scan(&parked); err != nil {
		return fmt.Errorf("count parked events: %w", err)
	}
	s.Metrics.Sample(metrics.ParkedEvents, float64(parked))
	return nil
}

func (s *sampler) queues(ctx context.Context) error {
	names := []string{contract.QueueDLQ, contract.QueueChunks}
	for _, t := range s.types {
		names = append(names, t.Queue())
	}
	for _, q := range names {
		ready, consumers, err := s.depth.Depth(ctx, q)
		if err != nil {
			return err
		}
		s.Metrics.Sample(metrics.QueueMessages, float64(ready), q)
		s.Metrics.Sample(metrics.QueueConsumers, float64(consumers), q)
	}
	return nil
}

func (s *sampler) events(ctx context.Context) (lostevents.Topic, error) {
	id, err := s.lag.TopicID(ctx)
	if err != nil {
		return lostevents.Topic{}, err
	}
	partitions, err := s.lag.Ask(ctx)
	if err != nil {
		return lostevents.Topic{}, err
	}
	for _, p := range partitions {
		label := strconv.Itoa(int(p.Partition))
		s.Metrics.Sample(metrics.KafkaLag, float64(p.Lag), label)
		s.Metrics.Sample(metrics.KafkaCommitted, float64(p.Committed), label)
	}
	return lostevents.Topic{ID: id, Partitions: partitions}, nil
}

// unreadWatch raises an alert for events that Kafka has deleted before the bridge read them.
func unreadWatch(c *connections) *lostevents.Watch {
	return &lostevents.Watch{DB: c.pool, Group: c.cfg.KafkaGroup, Topic: c.cfg.KafkaTopic, Raise: c.alerts.Raise}
}
