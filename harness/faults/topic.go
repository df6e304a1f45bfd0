package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/kafka"
)

// tail follows a topic in the background and answers each record that it sees for
// the first time with records of its own.
type tail struct {
	*Task
	client *kgo.Client
	topic  string
	answer func(*kgo.Record) ([]*kgo.Record, error)
	known  map[string]bool
	from   map[int32]int64 // where it began, per partition
	mu     sync.Mutex      // guards next
	next   map[int32]int64 // offset after the last record seen, per partition
}

func startTail(ctx context.Context, brokers []string, topic, name string, answer func(*kgo.Record) ([]*kgo.Record, error)) (*tail, error) {
	ends, err := kafka.EndOffsets(ctx, brokers, topic)
	if err != nil {
		return nil, err
	}
	from := map[int32]kgo.Offset{}
	for p, o := range ends {
		from[p] = kgo.NewOffset().At(o)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...), kgo.ClientID(name),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.RequiredAcks(kgo.AllISRAcks()),
	)
	if err != nil {
		return nil, fmt.Errorf("following topic %s: %w", topic, err)
	}
	t := &tail{Task: NewTask(), client: client, topic: topic, answer: answer, known: map[string]bool{}, from: ends, next: maps.Clone(ends)}
	t.Start(context.WithoutCancel(ctx), t.run)
	return t, nil
}

func (t *tail) run(ctx context.Context) error {
	for {
		records := t.client.PollFetches(ctx).Records()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var out []*kgo.Record
		for _, r := range records {
			if t.known[identity(r)] {
				continue
			}
			t.known[identity(r)] = true
			answers, err := t.answer(r)
			if err != nil {
				return fmt.Errorf("record %s/%d@%d: %w", r.Topic, r.Partition, r.Offset, err)
			}
			for _, a := range answers {
				t.known[identity(a)] = true
			}
			out = append(out, answers...)
		}
		if err := t.client.ProduceSync(ctx, out...).FirstErr(); err != nil {
			return fmt.Errorf("producing into %s: %w", t.topic, err)
		}
		t.mu.Lock()
		for _, r := range records {
			t.next[r.Partition] = r.Offset + 1
		}
		t.mu.Unlock()
	}
}

// finish waits until every record that is in the topic now has been answered, then
// stops.
func (t *tail) finish(ctx context.Context) error {
	if t == nil {
		return nil
	}
	defer t.client.Close()
	err := t.catchUp(ctx)
	return errors.Join(err, t.Remove(context.WithoutCancel(ctx)))
}

func (t *tail) catchUp(ctx context.Context) error {
	ends, err := kadm.NewClient(t.client).ListEndOffsets(ctx, t.topic)
	if err != nil {
		return fmt.Errorf("end of topic %s: %w", t.topic, err)
	}
	for !t.reached(ends) {
		select {
		case <-t.done: // with an error, which stop returns
			return nil
		case <-ctx.Done():
			return fmt.Errorf("following topic %s to its end: %w", t.topic, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// after reports whether the record came after the tail had begun; a nil tail
// (a fault that was never injected) has seen nothing.
func (t *tail) after(r *kgo.Record) bool { return t != nil && r.Offset >= t.from[r.Partition] }

func (t *tail) reached(ends kadm.ListedOffsets) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, next := range t.next {
		if o, ok := ends.Lookup(t.topic, p); ok && next < o.Offset {
			return false
		}
	}
	return true
}

// producedBy are the headers that mark a record as the harness's own.
func producedBy(fault string) []kgo.RecordHeader {
	return []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte(fault)}}
}

// producer names the fault that made the record, "" where none did.
func producer(r *kgo.Record) string {
	for _, h := range r.Headers {
		if h.Key == evidence.HeaderProducer {
			return string(h.Value)
		}
	}
	return ""
}

// identity of a record's bytes.
func identity(r *kgo.Record) string { return string(r.Key) + "\x00" + string(r.Value) }

// readByAll is [kafka.ReadTopic], and an error unless consumers have read all of it: a
// record that nobody read proves nothing.
func readByAll(ctx context.Context, brokers []string, topic string) ([]*kgo.Record, error) {
	records, err := kafka.ReadTopic(ctx, brokers, topic)
	if err != nil {
		return nil, err
	}
	return records, allRead(ctx, brokers, topic)
}

// allRead returns an error unless at least one consumer group reads the topic
// and each has committed its end.
func allRead(ctx context.Context, brokers []string, topic string) error {
	lag, groups, err := GroupLag(ctx, brokers, topic)
	switch {
	case err != nil:
		return err
	case groups == 0:
		return fmt.Errorf("no consumer group has committed an offset of topic %s", topic)
	case lag > 0:
		return fmt.Errorf("%d records of topic %s have not been read by their consumer groups", lag, topic)
	}
	return nil
}

// GroupLag is the number of records of topic that consumer groups have not
// committed yet, and the number of groups that read it. If no group has committed, all records
// count: Kafka deletes the offsets together with a topic.
func GroupLag(ctx context.Context, brokers []string, topic string) (lag int64, groups int, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return 0, 0, fmt.Errorf("lag of topic %s: %w", topic, err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, 0, fmt.Errorf("end of topic %s: %w", topic, err)
	}
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("consumer groups: %w", err)
	}
	for _, fetched := range admin.FetchManyOffsets(ctx, listed.Groups()...) {
		if fetched.Err != nil {
			return 0, 0, fmt.Errorf("offsets of group %s: %w", fetched.Group, fetched.Err)
		}
		committed, reads := fetched.Fetched[topic]
		if !reads {
			continue
		}
		groups++
		for p, end := range ends[topic] {
			at := int64(0)
			if c, ok := committed[p]; ok && c.At > 0 {
				at = c.At
			}
			lag += max(0, end.Offset-at)
		}
	}
	if groups == 0 {
		ends.Each(func(end kadm.ListedOffset) { lag += max(0, end.Offset) })
	}
	return lag, groups, nil
}
