package notifyd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"mailproof/system/contract"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/admin"
	"mailproof/system/ops/readiness"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/kafka"
)

// errNotSending is a problem of Postgres, because the sender waits for nothing else.
var errNotSending = errors.New("no emails are sent until the database is prepared; the log says why if that fails")

var errWaitsForDatabase = errors.New("waits for the database")

// databaseCheck is the only check without which a process that has started cannot store a request.
const databaseCheck = "database"

// health answers whether the parts of a running notifyd work.
type health struct {
	cfg                config.Config
	tickets, marketing *connections
	database           *readiness.Database
	bridgeConsumer     *kafka.Consumer
	progress           *kafka.Progress
	lanes              laneSet
	sending            atomic.Bool // the lanes have been started
	started            atomic.Bool // see startHealth
}

// checks are shown in the body of /readyz and on the support page, and raise not-ready.
func (s *health) checks() []readiness.Check {
	bridgeNeeds := []string{databaseCheck, "publisher"}
	checks := []readiness.Check{
		{Name: databaseCheck, Subject: readiness.Postgres, Ask: s.databaseHealth},
		{Name: "publisher", Subject: readiness.RabbitMQ, Ask: func(context.Context) error { return s.tickets.publisher.Health() }},
		{Name: "marketing publisher", Subject: readiness.RabbitMQ, Ask: func(context.Context) error { return s.marketing.publisher.Health() }},
		{Name: "topic", Subject: readiness.Events, Ask: func(context.Context) error { return s.progress.TopicHealth() }},
		{Name: "bridge", Subject: readiness.Events, Ask: s.bridgeHealth, Needs: bridgeNeeds},
		{Name: "progress", Subject: readiness.Events, Ask: func(context.Context) error { return s.progress.Health() }, Needs: bridgeNeeds},
	}
	for _, l := range s.lanes {
		ask := func(context.Context) error { return s.laneHealth(l) }
		checks = append(checks, readiness.Check{Name: "lane " + l.mailType.Lane(), Subject: readiness.RabbitMQ, Ask: ask, Needs: []string{databaseCheck}})
	}
	return checks
}

// adminChecks lets /readyz fail only if this process cannot take a request. A broker or a queue fails for all processes
// at once, and the load balancer would be left with none.
func (s *health) adminChecks() []admin.Check {
	all := []admin.Check{{Name: "start", Ask: s.startHealth, Required: true}}
	for _, c := range s.checks() {
		all = append(all, admin.Check{Name: c.Name, Ask: c.Ask, Required: c.Name == databaseCheck})
	}
	return all
}

func newProgress(cfg config.Config) *kafka.Progress {
	return &kafka.Progress{
		Brokers: cfg.KafkaBrokers, KafkaOpts: cfg.KafkaOpts(), Topic: cfg.KafkaTopic, Group: cfg.KafkaGroup,
		ClientID: "notifyd-" + cfg.Instance + "-progress",
	}
}

// startHealth fails until the process has once started its sender and reached its servers, so that a rollout with a wrong
// address or password stops.
func (s *health) startHealth(context.Context) error {
	if s.sending.Load() && s.hasReachedBrokers() {
		s.started.Store(true)
	}
	if !s.started.Load() {
		return errors.New("has not reached all its servers yet")
	}
	return nil
}

func (s *health) hasReachedBrokers() bool {
	select {
	case <-s.bridgeConsumer.Ready(): // it joins its group only with a connected publisher
		return true
	default:
		return s.tickets.publisher.WaitsForQueue() && s.progress.TopicHealth() == nil
	}
}

func (s *health) databaseHealth(ctx context.Context) error {
	if err := s.database.Check(ctx, s.tickets.pool, s.tickets.works); err != nil {
		return err
	}
	if !s.sending.Load() {
		return errNotSending
	}
	return nil
}

// bridgeHealth names the problems of Postgres and the publisher first, because the bridge does not read Kafka for them.
func (s *health) bridgeHealth(context.Context) error {
	if !s.sending.Load() {
		return errWaitsForDatabase
	}
	err := s.bridgeConsumer.Health()
	if err == nil {
		return nil
	}
	if cause := s.tickets.publisher.Health(); cause != nil {
		return fmt.Errorf("waits for the publisher: %w", cause)
	}
	return err
}

// laneHealth asks the publishers too, because the consumers of a queue that has stopped hear nothing.
func (s *health) laneHealth(l *lane) error {
	if !s.sending.Load() {
		return errWaitsForDatabase
	}
	queues := []string{l.mailType.Queue()}
	for _, delay := range s.cfg.RetryDelays {
		queues = append(queues, contract.RetryQueue(l.mailType, delay))
	}
	if l.mailType == contract.Marketing {
		queues = append(queues, contract.QueueChunks)
	}
	for _, publisher := range []*amqp.Publisher{s.tickets.publisher, s.marketing.publisher} {
		for _, queue := range queues {
			if err := publisher.QueueHealth(queue); err != nil {
				return err
			}
		}
	}
	for _, c := range l.consumers {
		if err := c.Health(); err != nil {
			return err
		}
	}
	return nil
}
