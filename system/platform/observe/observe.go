// Package observe holds the metrics that both services export in the same way:
// how a pool of database connections is used, and how far a consumer group is
// behind its topic.
//
// It guarantees that what cannot be read is absent, never zero: an alert on the
// absence is possible, an alert on a wrong zero is not. Of the system it imports
// only kafkaclient.
package observe

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/kafkaclient"
)

// pool reads a pool's own counters at each scrape; it asks no database.
type pool struct {
	stat                           func() *pgxpool.Stat
	connections, waits, waitSecond *prometheus.Desc
}

// Pool exports how a database pool is used, under names that begin with prefix
// ("notifyd_"); name is the value of the label "pool", which tells the pools of
// one process apart:
//
//	<prefix>db_connections{pool,state}       acquired, idle, constructing, max
//	<prefix>db_pool_waits_total{pool}        acquisitions that found no idle connection
//	<prefix>db_pool_wait_seconds_total{pool} time that those waited, all together
func Pool(prefix, name string, stat func() *pgxpool.Stat) prometheus.Collector {
	which := prometheus.Labels{"pool": name}
	return &pool{
		stat: stat,
		connections: prometheus.NewDesc(prefix+"db_connections",
			"Database connections by pool and state: acquired, idle, constructing; max is the bound.", []string{"state"}, which),
		waits: prometheus.NewDesc(prefix+"db_pool_waits_total", "Acquisitions that found no idle connection.", nil, which),
		waitSecond: prometheus.NewDesc(prefix+"db_pool_wait_seconds_total",
			"Time that acquisitions waited because no connection was idle.", nil, which),
	}
}

// Describe implements prometheus.Collector.
func (p *pool) Describe(ch chan<- *prometheus.Desc) {
	ch <- p.connections
	ch <- p.waits
	ch <- p.waitSecond
}

// Collect implements prometheus.Collector.
func (p *pool) Collect(ch chan<- prometheus.Metric) {
	s := p.stat()
	for state, n := range map[string]int32{
		"acquired": s.AcquiredConns(), "idle": s.IdleConns(), "constructing": s.ConstructingConns(), "max": s.MaxConns(),
	} {
		ch <- prometheus.MustNewConstMetric(p.connections, prometheus.GaugeValue, float64(n), state)
	}
	ch <- prometheus.MustNewConstMetric(p.waits, prometheus.CounterValue, float64(s.EmptyAcquireCount()))
	ch <- prometheus.MustNewConstMetric(p.waitSecond, prometheus.CounterValue, s.EmptyAcquireWaitTime().Seconds())
}

// Busy exports how long a Kafka consumer has been processing its present batch.
func Busy(name string, busy func() time.Duration) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: name, Help: "How long the consumer has been processing the present batch of events, or waiting outside its group for a server; alert above 60.",
	}, func() float64 { return busy().Seconds() })
}

// Lag asks Kafka how far a group is behind. It holds a connection of its own
// from the first question on.
type Lag struct {
	Brokers []string
	// KafkaOpts of the client: TLS and login.
	KafkaOpts []kgo.Opt
	Group     string
	Topic     string
	// ClientID names the asker in Kafka's tools.
	ClientID string

	client *kgo.Client
}

// Ask returns the partitions in order. A leader that was replaced and has not heard of it does not mislead it. It is not
// for use by several goroutines at once.
func (l *Lag) Ask(ctx context.Context) ([]Partition, error) {
	if err := l.connect(); err != nil {
		return nil, err
	}
	read, err := kafkaclient.GroupReader{Client: l.client, Group: l.Group, Topic: l.Topic}.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	partitions := make([]Partition, len(read))
	for i, p := range read {
		partitions[i] = Partition(p)
	}
	return partitions, nil
}

// TopicID returns the id that tells the topic from an earlier one of its name, or "" if the brokers report none. It must
// not run beside Ask.
func (l *Lag) TopicID(ctx context.Context) (string, error) {
	if err := l.connect(); err != nil {
		return "", err
	}
	topics, err := kadm.NewClient(l.client).ListTopics(ctx, l.Topic)
	if err == nil {
		err = topics.Error()
	}
	if err != nil {
		return "", fmt.Errorf("id of topic %s: %w", l.Topic, err)
	}
	id := topics[l.Topic].ID
	if id == (kadm.TopicID{}) {
		return "", nil
	}
	return base64.RawURLEncoding.EncodeToString(id[:]), nil // as Kafka's tools print it
}

func (l *Lag) connect() error {
	if l.client == nil {
		client, err := kafkaclient.New(l.Brokers, l.KafkaOpts, kgo.ClientID(l.ClientID), kgo.MetadataMinAge(time.Second))
		if err != nil {
			return fmt.Errorf("offsets of group %s: %w", l.Group, err)
		}
		l.client = client
	}
	return nil
}

// Partition is what a consumer group has read of one partition.
type Partition struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start"`     // the oldest record that Kafka has
	Committed int64 `json:"committed"` // -1: nothing yet
	End       int64 `json:"end"`
	Lag       int64 `json:"lag"` // without a commit, all records
}

// Partitions returns the partitions of a topic in order. It believes any broker that answers as a leader: see [Lag.Ask].
func Partitions(ctx context.Context, admin *kadm.Client, group, topic string) ([]Partition, error) {
	commits, err := admin.FetchOffsetsForTopics(ctx, group, topic)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("committed offsets of group %s: %w", group, err)
	}
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err == nil {
		err = starts.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("oldest offsets of topic %s: %w", topic, err)
	}
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("newest offsets of topic %s: %w", topic, err)
	}
	var out []Partition
	ends.Each(func(end kadm.ListedOffset) {
		p := Partition{Partition: end.Partition, Committed: -1, End: end.Offset}
		if start, ok := starts.Lookup(topic, end.Partition); ok {
			p.Start = start.Offset
		}
		if c, ok := commits.Lookup(topic, end.Partition); ok {
			p.Committed = c.At
		}
		p.Lag = max(p.End-max(p.Start, p.Committed), 0)
		out = append(out, p)
	})
	slices.SortFunc(out, func(a, b Partition) int { return int(a.Partition - b.Partition) })
	return out, nil
}

func (l *Lag) Close() {
	if l.client != nil {
		l.client.Close()
	}
}
