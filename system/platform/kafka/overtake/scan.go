package overtake

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/kafkaclient"
)

const (
	// requestTimeout limits one request for offsets. It outlasts the replacement of a dead leader, which takes 9 s by default.
	requestTimeout = 15 * time.Second
	// maxFetchBytes limits the response of one broker, which the client keeps until its records are polled.
	maxFetchBytes = 512 << 10
	// fetchWait is short because a fetch that began before a partition was ready keeps the partition unread meanwhile.
	fetchWait = 50 * time.Millisecond
)

// scan reads the topic ahead of the group, and fills a queue.
type scan struct {
	cfg    *Config
	cancel context.CancelFunc
	mu     *sync.Mutex // guards queue and its member
	queue  *queue

	// Only run uses the rest.
	client *kgo.Client
	// next is the offset after the last record that was read in each partition.
	next map[int32]int64
}

// run returns why the scan has stopped.
func (s *scan) run(ctx context.Context) (err error) {
	s.client, err = kafkaclient.New(s.cfg.Brokers, s.cfg.KafkaOpts,
		kgo.WithContext(ctx),
		kgo.ClientID(s.cfg.ClientID),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // a reset could pass over a cancellation
		kgo.FetchMaxBytes(maxFetchBytes),
		kgo.FetchMaxWait(fetchWait),
		kgo.MaxDecompressBatchBytes(maxBytes),
	)
	if err != nil {
		return fmt.Errorf("kafka client: %w", err)
	}
	defer func() { go s.client.Close() }() // the queue must not wait for that to learn of an error
	if err := s.begin(ctx); err != nil {
		return err
	}
	for {
		if err := s.read(ctx); err != nil {
			return err
		}
		if err := s.clear(ctx); err != nil {
			return err
		}
	}
}

func (s *scan) offsets() kafkaclient.GroupReader {
	return kafkaclient.GroupReader{Client: s.client, Group: s.cfg.Group, Topic: s.cfg.Topic}
}

func (s *scan) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	partitions, err := s.offsets().Partitions(ctx)
	if err != nil {
		return err
	}
	s.next, err = startOffsets(partitions)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.queue.begin(maps.Clone(s.next))
	s.mu.Unlock()
	offsets := map[int32]kgo.Offset{}
	for partition, next := range s.next {
		offsets[partition] = kgo.NewOffset().At(next)
	}
	s.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.cfg.Topic: offsets})
	return nil
}

// startOffsets returns where the group goes on reading. A partition without a commit is read from its start.
func startOffsets(partitions []kafkaclient.Partition) (map[int32]int64, error) {
	start := map[int32]int64{}
	for _, p := range partitions {
		switch {
		case p.Committed < 0:
			start[p.Partition] = p.Start
		case p.Committed < p.Start || p.Committed > p.End:
			return nil, fmt.Errorf("the committed offset %d of partition %d is not within %d and %d", p.Committed, p.Partition, p.Start, p.End)
		default:
			start[p.Partition] = p.Committed
		}
	}
	return start, nil
}

// read waits for the next records, and adds them to the queue.
func (s *scan) read(ctx context.Context) error {
	fetches := s.client.PollRecords(ctx, s.cfg.Batch)
	if err := fetches.Err(); err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	events := make([]event, 0, fetches.NumRecords())
	for r := range fetches.RecordsAll() {
		if r.Offset < s.next[r.Partition] {
			return fmt.Errorf("partition %d has gone back to offset %d", r.Partition, r.Offset)
		}
		s.next[r.Partition] = r.Offset + 1
		events = append(events, classify(r))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range events {
		if err := s.queue.add(e); err != nil {
			return err
		}
	}
	return nil
}

// clear returns when all urgent events are cleared, or the scan must read on to clear them.
func (s *scan) clear(ctx context.Context) error {
	for {
		s.mu.Lock()
		s.queue.clearIfScanned(s.next)
		needsEnds := s.queue.needsEnds()
		s.mu.Unlock()
		if !needsEnds {
			return nil
		}
		ends, err := s.listEnds(ctx)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.queue.setEnds(ends)
		s.mu.Unlock()
	}
}

// listEnds returns the high watermarks, which include the records of open transactions.
func (s *scan) listEnds(ctx context.Context) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ends, err := s.offsets().Ends(ctx)
	if err != nil {
		return nil, fmt.Errorf("end offsets: %w", err)
	}
	if len(ends) != len(s.next) {
		return nil, fmt.Errorf("the topic has %d partitions now, and had %d", len(ends), len(s.next))
	}
	return ends, nil
}
