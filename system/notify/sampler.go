package notify

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/intake/lostevents"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/retry"
	"mailproof/system/sending/sweeper"
)

const (
	// sampleEvery is how old a sampled gauge is at most. Sampling goes on at its
	// own pace, so that the number of scrapers costs the database nothing.
	sampleEvery = 5 * time.Second
	sampleLimit = 5 * time.Second // of one source
)

// sampler exports gauges from the database and the brokers. If a source does not answer, its gauges
// are removed and the others are still sampled.
type sampler struct {
	metrics    *metrics.Set
	store      *delivery.Store
	pool       *pgxpool.Pool
	depth      *sweeper.BrokerDepth // not shared with the sweeper, because its calls block each other
	lag        observe.Lag
	lostEvents *lostevents.Watch
	types      []contract.MailType
	// panicked is called after a panic.
	panicked func(ctx context.Context, task string, err error)
}

func newSampler(s *service) *sampler {
	return &sampler{
		metrics: s.metrics, store: s.store, pool: s.pool, depth: &sweeper.BrokerDepth{URLs: s.cfg.AMQPURLs},
		lag: observe.Lag{
			Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), Group: s.cfg.KafkaGroup, Topic: s.cfg.KafkaTopic,
			ClientID: "notifyd-" + s.cfg.Instance + "-lag",
		},
		lostEvents: s.unreadWatch(),
		types:      s.laneTypes(),
		panicked:   s.shared().Failed,
	}
}

func (s *service) unreadWatch() *lostevents.Watch {
	return &lostevents.Watch{DB: s.pool, Group: s.cfg.KafkaGroup, Topic: s.cfg.KafkaTopic, Raise: s.alerts.Raise}
}

func (s *sampler) close() {
	s.depth.Close()
	s.lag.Close()
}

func (s *sampler) run(ctx context.Context) {
	for {
		s.round(ctx)
		if retry.Sleep(ctx, sampleEvery) != nil {
			return
		}
	}
}

func (s *sampler) round(ctx context.Context) {
	s.sampleTopic(ctx) // first, because new events can soon hide a loss
	s.sample(ctx, "database", s.rows, metrics.MailsWaiting, metrics.MailsDue, metrics.OldestDue, metrics.MailsSending, metrics.LeasesExpired,
		metrics.MailsUnknown, metrics.OldestUnknown, metrics.MailsDead, metrics.DeadUnpublished, metrics.ParkedEvents)
	s.sample(ctx, "rabbitmq", s.queues, metrics.QueueMessages, metrics.QueueConsumers)
}

// sampleTopic compares the topic with the positions that were saved before.
func (s *sampler) sampleTopic(ctx context.Context) {
	var saved lostevents.Positions
	s.sample(ctx, "database", func(ctx context.Context) (err error) {
		saved, err = s.lostEvents.Load(ctx)
		return err
	})
	var topic lostevents.Topic
	s.sample(ctx, "kafka", func(ctx context.Context) (err error) {
		topic, err = s.events(ctx)
		return err
	}, metrics.KafkaLag, metrics.KafkaCommitted)
	if saved != nil && len(topic.Partitions) > 0 {
		s.sample(ctx, "database", func(ctx context.Context) error { return s.lostEvents.Sample(ctx, saved, topic) })
	}
}

func (s *sampler) sample(ctx context.Context, source string, take func(context.Context) error, gauges ...string) {
	limited, cancel := context.WithTimeout(ctx, sampleLimit)
	defer cancel()
	err := retry.Safely(func() error { return take(limited) })
	if err == nil || ctx.Err() != nil {
		return
	}
	s.metrics.SampleFailed(source, gauges...)
	if errors.Is(err, retry.ErrOwnFault) {
		s.panicked(ctx, "sampler", err)
	}
}

func (s *sampler) rows(ctx context.Context) error {
	counts, err := s.store.CountEach(ctx, contract.MailTypes()) // also of a lane that this process lacks: no other one may have it
	if err != nil {
		return err
	}
	for t, c := range counts {
		for gauge, v := range map[string]float64{
			metrics.MailsWaiting: float64(c.Waiting), metrics.MailsDue: float64(c.Due), metrics.OldestDue: c.OldestDue.Seconds(),
			metrics.MailsSending: float64(c.Sending), metrics.LeasesExpired: float64(c.LeasesExpired),
			metrics.MailsUnknown: float64(c.Unknown), metrics.OldestUnknown: c.OldestUnknown.Seconds(),
			metrics.MailsDead: float64(c.Dead), metrics.DeadUnpublished: float64(c.DeadUnpublished),
		} {
			s.metrics.Sample(gauge, v, t.Lane())
		}
	}
	var parked int64
	if err := s.pool.QueryRow(ctx, `SELECT count(*) FROM parked_events WHERE decided_at IS NULL`).Scan(&parked); err != nil {
		return fmt.Errorf("count parked events: %w", err)
	}
	s.metrics.Sample(metrics.ParkedEvents, float64(parked))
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
		s.metrics.Sample(metrics.QueueMessages, float64(ready), q)
		s.metrics.Sample(metrics.QueueConsumers, float64(consumers), q)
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
		s.metrics.Sample(metrics.KafkaLag, float64(p.Lag), label)
		s.metrics.Sample(metrics.KafkaCommitted, float64(p.Committed), label)
	}
	return lostevents.Topic{ID: id, Partitions: partitions}, nil
}
