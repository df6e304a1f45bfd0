package notify

import (
	"context"
	"fmt"

	"mailproof/system/amqp"
	"mailproof/system/contract"
	"mailproof/system/internal/readiness"
	"mailproof/system/notify/admin"
)

// checks are the conditions of /readyz.
func (s *service) checks() []readiness.Check {
	checks := []readiness.Check{
		{Name: "database", Subject: readiness.Postgres, Ask: s.databaseHealth},
		{Name: "publisher", Subject: readiness.RabbitMQ, Ask: func(context.Context) error { return s.publisher.Health() }},
		{Name: "marketing publisher", Subject: readiness.RabbitMQ, Ask: func(context.Context) error { return s.marketingPublisher.Health() }},
		{Name: "bridge", Subject: readiness.Events, Ask: s.bridgeHealth, Needs: []string{"database", "publisher"}},
	}
	for _, l := range s.lanes {
		ask := func(context.Context) error { return s.laneHealth(l) }
		checks = append(checks, readiness.Check{Name: "lane " + l.mailType.Lane(), Subject: readiness.RabbitMQ, Ask: ask})
	}
	return checks
}

func adminChecks(checks []readiness.Check) []admin.Check {
	var all []admin.Check
	for _, c := range checks {
		all = append(all, admin.Check{Name: c.Name, Ask: c.Ask})
	}
	return all
}

func (s *service) databaseHealth(ctx context.Context) error {
	return s.database.Check(ctx, s.pool, s.canWrite(s.pool, s.store))
}

// bridgeHealth names the publisher's problem first, because the bridge stops reading Kafka for it.
func (s *service) bridgeHealth(context.Context) error {
	err := s.bridgeConsumer.Health()
	if err == nil {
		return nil
	}
	if cause := s.publisher.Health(); cause != nil {
		return fmt.Errorf("waits for the publisher: %w", cause)
	}
	return err
}

// laneHealth asks the publishers too, because the consumers of a queue that has stopped hear nothing.
func (s *service) laneHealth(l *lane) error {
	queues := []string{l.mailType.Queue()}
	for _, delay := range s.cfg.RetryDelays {
		queues = append(queues, contract.RetryQueue(l.mailType, delay))
	}
	if l.mailType == contract.Marketing {
		queues = append(queues, contract.QueueChunks)
	}
	for _, publisher := range []*amqp.Publisher{s.publisher, s.marketingPublisher} {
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
