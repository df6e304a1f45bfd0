// Package servers holds what the stacks of all providers have in common.
package servers

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/kafka"
	"mailproof/harness/infra/postgres"
	"mailproof/harness/infra/rabbitmq"
)

// Servers are those of a stack; nil for one that was not asked for. The methods never return a
// nil pointer in an interface, which would not be nil.
type Servers struct {
	Server  *postgres.Server
	Cluster *rabbitmq.Cluster
	Broker  *kafka.Broker
}

// Postgres is nil when it was not asked for.
func (s *Servers) Postgres() infra.Postgres {
	if s.Server == nil {
		return nil
	}
	return s.Server
}

// RabbitMQ is nil when it was not asked for.
func (s *Servers) RabbitMQ() infra.RabbitMQ {
	if s.Cluster == nil {
		return nil
	}
	return s.Cluster
}

// Kafka is nil when it was not asked for.
func (s *Servers) Kafka() infra.Kafka {
	if s.Broker == nil {
		return nil
	}
	return s.Broker
}

// VersionsOf is what each server said of itself.
func (s *Servers) VersionsOf(provider string) infra.Versions {
	v := infra.Versions{Provider: provider}
	if s.Server != nil {
		v.Postgres = s.Server.Version()
	}
	if s.Cluster != nil {
		v.RabbitMQ = s.Cluster.Version()
	}
	if s.Broker != nil {
		v.Kafka, v.KafkaKind = s.Broker.Version(), "apache"
	}
	return v
}

func (s *Servers) Nodes() []infra.Node {
	var nodes []infra.Node
	if s.Server != nil {
		nodes = append(nodes, s.Server)
	}
	if s.Broker != nil {
		nodes = append(nodes, s.Broker)
	}
	if s.Cluster != nil {
		nodes = append(nodes, s.Cluster.Nodes()...)
	}
	return nodes
}

// Restore starts, resumes and rejoins what does not work.
func (s *Servers) Restore(ctx context.Context) error {
	restoring, working := errgroup.WithContext(ctx)
	for _, n := range s.Nodes() {
		restoring.Go(func() error {
			if !n.Running() {
				return n.Restart(working)
			}
			return n.Resume(working) // changes nothing for a node that is not paused
		})
	}
	err := restoring.Wait()
	if err == nil && s.Cluster != nil {
		err = s.Cluster.Restore(ctx)
	}
	if err != nil {
		return fmt.Errorf("restore the infrastructure: %w", err)
	}
	return nil
}
