package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
)

const (
	// lookEvery is the time between two readings of the offsets. While something is wrong it is lookAgain, so that a
	// repair shows soon.
	lookEvery = 5 * time.Second
	lookAgain = time.Second
	// lookLimit limits one reading of the offsets, and the search for events after it.
	lookLimit = 10 * time.Second
)

var errNoOffsetsYet = errors.New("no offsets from Kafka yet")

// Progress judges a consumer group only by its offsets, so it notices a stop whatever the cause, and in the partitions of
// all members.
type Progress struct {
	Brokers []string
	// KafkaOpts of the client: TLS and login.
	KafkaOpts    []kgo.Opt
	Topic, Group string
	ClientID     string

	// lagging has the partitions with lag. Only Run uses it.
	lagging map[int32]*lag

	mu sync.Mutex
	// hasRead: Kafka has given the offsets at least once.
	hasRead bool
	// failures counts the readings that have failed in a row, and unreadable is the last one's error.
	failures   int
	unreadable error
	stall      error
}

// lag is a partition that has had lag, and the same committed offset, since some time.
type lag struct {
	committed int64
	since     time.Time
	search    kafkaclient.UnreadSearch
}

// Stall is a partition in which events wait, while the group commits nothing.
type Stall struct {
	topic     string
	partition kafkaclient.Partition
	since     time.Time
	// cause is why the events cannot be fetched; nil: they can.
	cause error
}

// Since returns when the wait began.
func (s *Stall) Since() time.Time { return s.since }

func (s *Stall) Error() string {
	text := fmt.Sprintf("events wait in partition %d of topic %s from offset %d on, and the group has committed nothing there for %s",
		s.partition.Partition, s.topic, s.partition.Next(), time.Since(s.since).Round(time.Second))
	if s.cause != nil {
		return text + ": " + s.cause.Error()
	}
	return text
}

// TopicHealth returns an error if Kafka gives no offsets, as for a missing topic. One failure after a success is not enough.
func (p *Progress) TopicHealth() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.hasRead && p.failures < 2:
		return nil
	case p.unreadable == nil:
		return errNoOffsetsYet
	case errors.Is(p.unreadable, kerr.UnknownTopicOrPartition):
		return errNoTopic(p.Topic)
	}
	return fmt.Errorf("no offsets from Kafka: %w", p.unreadable)
}

// Health returns the oldest [Stall] that has lasted for stuckAfter, or nil.
func (p *Progress) Health() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stall
}

// Run reads the offsets until ctx ends. An error means that the configuration is unusable.
func (p *Progress) Run(ctx context.Context) error {
	client, err := kafkaclient.New(p.Brokers, p.KafkaOpts, kgo.WithContext(ctx), kgo.ClientID(p.ClientID), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return fmt.Errorf("kafka client: %w", err)
	}
	defer client.Close()
	reader := kafkaclient.GroupReader{Client: client, Group: p.Group, Topic: p.Topic}
	for {
		pause := lookEvery
		err := retry.Safely(func() error { return p.look(ctx, reader) })
		p.noteReading(err)
		if err != nil || p.Health() != nil {
			pause = lookAgain
		}
		if retry.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

func (p *Progress) noteReading(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unreadable = err
	if err != nil {
		p.failures++
		return
	}
	p.failures = 0
	p.hasRead = true
}

// look changes nothing if Kafka gives no offsets, so that such a failure does not end a stall.
func (p *Progress) look(ctx context.Context, reader kafkaclient.GroupReader) error {
	reading, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	partitions, err := reader.Partitions(reading)
	if err != nil {
		return err
	}
	p.noteLag(partitions)
	stall := p.oldestStall(ctx, reader, partitions)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall = stall
	return nil
}

func (p *Progress) noteLag(partitions []kafkaclient.Partition) {
	lagging := map[int32]*lag{}
	for _, partition := range partitions {
		if partition.Lag == 0 {
			continue
		}
		known := p.lagging[partition.Partition]
		if known == nil || known.committed != partition.Committed {
			known = &lag{committed: partition.Committed, since: time.Now()}
		}
		lagging[partition.Partition] = known
	}
	p.lagging = lagging
}

// oldestStall takes lag that cannot be fetched for events, because the group cannot fetch it either.
func (p *Progress) oldestStall(ctx context.Context, reader kafkaclient.GroupReader, partitions []kafkaclient.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	var oldest *Stall
	for _, partition := range partitions {
		l := p.lagging[partition.Partition]
		if l == nil || time.Since(l.since) < stuckAfter {
			continue
		}
		if oldest != nil && !l.since.Before(oldest.since) {
			continue
		}
		found, err := l.search.Continue(ctx, reader, partition)
		if found || err != nil {
			oldest = &Stall{topic: p.Topic, partition: partition, since: l.since, cause: err}
		}
	}
	if oldest == nil {
		return nil
	}
	return oldest
}
