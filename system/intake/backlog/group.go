package backlog

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/kafkaclient"
)

// askAgainAfter is the pause before the client repeats a request.
const askAgainAfter = 250 * time.Millisecond

// Group is a consumer group of one topic.
type Group struct {
	Brokers []string
	// KafkaOpts of the client: TLS and login.
	KafkaOpts   []kgo.Opt
	ClientID    string
	Name, Topic string
	Log         *slog.Logger
}

// Await returns when the group has committed the events that are in the topic now, or ctx has ended. It gives up with a
// warning after responseTimeout without a response from any broker, after progressTimeout without progress, and after
// totalTimeout.
func (g Group) Await(ctx context.Context) {
	began := time.Now()
	err := g.connectAndAwait(ctx)
	waited := time.Since(began).Round(time.Millisecond).String()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		g.Log.Warn("backlog of events not read, so emails may overtake their cancellations", "waited", waited, "error", err)
	default:
		g.Log.Info("backlog of events read", "waited", waited)
	}
}

// connectAndAwait uses a new client, because the connections of an older one may have died in the outage.
func (g Group) connectAndAwait(ctx context.Context) error {
	source, err := g.connect()
	if err != nil {
		return err
	}
	defer source.close()
	return await(ctx, source)
}

func (g Group) connect() (brokerOffsets, error) {
	// The client's own pauses grow to 5 s, which would delay the news of another leader.
	client, err := kafkaclient.New(g.Brokers, g.KafkaOpts, kgo.ClientID(g.ClientID), kgo.MetadataMinAge(askAgainAfter),
		kgo.RetryBackoffFn(func(int) time.Duration { return askAgainAfter }))
	if err != nil {
		return brokerOffsets{}, fmt.Errorf("kafka client: %w", err)
	}
	return brokerOffsets{kafkaclient.GroupReader{Client: client, Group: g.Name, Topic: g.Topic}}, nil
}

type brokerOffsets struct{ kafkaclient.GroupReader }

// close returns at once, because no email must wait for it.
func (o brokerOffsets) close() { go o.Client.Close() }

func (o brokerOffsets) ping(ctx context.Context) error {
	topics, err := kadm.NewClient(o.Client).ListTopics(ctx, o.Topic)
	if err != nil {
		return err
	}
	return topics.Error()
}

func (o brokerOffsets) partitions(ctx context.Context) ([]kafkaclient.Partition, error) {
	return o.Partitions(ctx)
}

func (o brokerOffsets) committed(ctx context.Context) (map[int32]int64, error) {
	return o.Committed(ctx)
}
