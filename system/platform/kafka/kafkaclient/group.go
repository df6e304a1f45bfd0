package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"mailproof/system/platform/retry"
)

const (
	// electionTimeout outlasts the replacement of a dead leader, which takes 9 s by default.
	electionTimeout = 15 * time.Second
	retryInterval   = 250 * time.Millisecond
)

// The values of Kafka's protocol.
const (
	earliest        = -2 // as a timestamp
	latest          = -1 // as a timestamp
	readUncommitted = 0  // as an isolation level
	readCommitted   = 1  // as an isolation level
	noCommit        = -1
)

// Partition is what a consumer group has read of one partition.
type Partition struct {
	Partition int32
	Start     int64 // the oldest record that Kafka has
	Committed int64 // -1: nothing yet
	End       int64
	Lag       int64 // without a commit, all records
}

// Next returns the offset at which the group goes on reading.
func (p Partition) Next() int64 { return max(p.Start, p.Committed) }

// GroupReader reads how far a consumer group has come in a topic.
//
// A broker that has lost the controller goes on answering as the leader of its partitions, with the ends that they had
// before Kafka elected another. kadm asks whichever leader one broker names, and so can report such an old end. This
// reader asks all replicas of the topic, and believes the highest leader epoch. It can be misled only if no replica that
// knows better answers within two seconds.
type GroupReader struct {
	Client       *kgo.Client
	Group, Topic string
	// Stable lets a partition end where its first open transaction begins. Otherwise it ends at its high watermark.
	Stable bool
}

// Partitions returns the partitions in order. It reads the commits before the ends, and waits up to 15 s for a leader.
func (r GroupReader) Partitions(ctx context.Context) ([]Partition, error) {
	commits, err := r.Committed(ctx)
	if err != nil {
		return nil, err
	}
	offsets, err := r.list(ctx, earliest, latest)
	if err != nil {
		return nil, err
	}
	starts := offsets[0]
	ends := offsets[1]
	var partitions []Partition
	for partition, end := range ends {
		p := Partition{Partition: partition, Start: starts[partition], Committed: noCommit, End: end}
		if next, ok := commits[partition]; ok {
			p.Committed = next
		}
		p.Lag = max(p.End-p.Next(), 0)
		partitions = append(partitions, p)
	}
	slices.SortFunc(partitions, func(a, b Partition) int { return cmp.Compare(a.Partition, b.Partition) })
	return partitions, nil
}

// Ends returns the end of each partition. It waits up to 15 s for a leader.
func (r GroupReader) Ends(ctx context.Context) (map[int32]int64, error) {
	offsets, err := r.list(ctx, latest)
	if err != nil {
		return nil, err
	}
	return offsets[0], nil
}

// Committed returns the group's offsets. It leaves out the partitions without a commit.
func (r GroupReader) Committed(ctx context.Context) (map[int32]int64, error) {
	commits, err := kadm.NewClient(r.Client).FetchOffsets(ctx, r.Group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("committed offsets of group %s: %w", r.Group, err)
	}
	next := map[int32]int64{}
	for partition, commit := range commits[r.Topic] {
		if commit.Err != nil {
			return nil, fmt.Errorf("committed offset of group %s in partition %d: %w", r.Group, partition, commit.Err)
		}
		next[partition] = commit.At
	}
	return next, nil
}

// list returns the offsets of all partitions for each timestamp.
func (r GroupReader) list(ctx context.Context, timestamps ...int64) ([]map[int32]int64, error) {
	giveUpAt := time.Now().Add(electionTimeout)
	for {
		topic, err := r.describe(ctx)
		if err != nil {
			return nil, err
		}
		offsets, err := r.listAtLeaders(ctx, topic, timestamps)
		if err == nil {
			return offsets, nil
		}
		if time.Now().After(giveUpAt) || retry.Sleep(ctx, retryInterval) != nil {
			return nil, fmt.Errorf("offsets of topic %s: %w", r.Topic, err)
		}
	}
}

func (r GroupReader) listAtLeaders(ctx context.Context, topic description, timestamps []int64) ([]map[int32]int64, error) {
	led := map[int32][]int32{}
	for partition, leader := range topic.leaders {
		if leader.broker == noLeader {
			return nil, fmt.Errorf("partition %d has no leader", partition)
		}
		led[leader.broker] = append(led[leader.broker], partition)
	}
	var mu sync.Mutex
	var requests errgroup.Group
	offsets := make([]map[int32]int64, len(timestamps))
	for i, timestamp := range timestamps {
		offsets[i] = map[int32]int64{}
		for broker, partitions := range led {
			requests.Go(func() error {
				response, err := r.listRequest(topic, partitions, timestamp).RequestWith(ctx, r.Client.Broker(int(broker)))
				if err != nil {
					return fmt.Errorf("broker %d: %w", broker, err)
				}
				mu.Lock()
				defer mu.Unlock()
				return copyOffsets(offsets[i], response)
			})
		}
	}
	return offsets, requests.Wait()
}

// listRequest names the leader's epoch, so that a broker which knows another epoch refuses it.
func (r GroupReader) listRequest(topic description, partitions []int32, timestamp int64) *kmsg.ListOffsetsRequest {
	asked := kmsg.NewListOffsetsRequestTopic()
	asked.Topic = r.Topic
	for _, partition := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = partition
		p.CurrentLeaderEpoch = topic.leaders[partition].epoch
		p.Timestamp = timestamp
		asked.Partitions = append(asked.Partitions, p)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, asked)
	if r.Stable {
		request.IsolationLevel = readCommitted
	}
	return request
}

func copyOffsets(offsets map[int32]int64, response *kmsg.ListOffsetsResponse) error {
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			offsets[p.Partition] = p.Offset
		}
	}
	return nil
}
