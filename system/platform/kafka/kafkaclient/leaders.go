package kafkaclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// replicaTimeout is how long a replica may take to name the leaders.
const replicaTimeout = 2 * time.Second

const noLeader = -1

// description is what the brokers know of a topic.
type description struct {
	id      [16]byte
	leaders map[int32]leader // by partition
	// replicas are the registered brokers that hold a partition with several replicas. Only they can be elected.
	replicas []int32
}

type leader struct{ broker, epoch int32 }

// describe returns the newest leaders that any broker or a replica names. A replica that fails is left out, because the
// death of one broker must not hide the offsets.
func (r GroupReader) describe(ctx context.Context) (description, error) {
	topic, err := r.describeAt(ctx, r.Client)
	if err != nil {
		return description{}, fmt.Errorf("leaders of topic %s: %w", r.Topic, err)
	}
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	views := make(chan description, len(topic.replicas))
	for _, broker := range topic.replicas {
		go func() {
			view, _ := r.describeAt(ctx, r.Client.Broker(int(broker))) // it names no leader after an error
			views <- view
		}()
	}
	for range topic.replicas {
		select {
		case view := <-views:
			topic.adoptNewer(view)
		case <-ctx.Done(): // a request to a silent broker can outlast its context
			return topic, nil
		}
	}
	return topic, nil
}

func (d description) adoptNewer(view description) {
	if view.id != d.id { // the epochs of a deleted topic say nothing about its successor
		return
	}
	for partition, named := range view.leaders {
		if known, ok := d.leaders[partition]; !ok || named.epoch > known.epoch {
			d.leaders[partition] = named
		}
	}
}

func (r GroupReader) describeAt(ctx context.Context, broker kmsg.Requestor) (description, error) {
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = &r.Topic
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, asked)
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return description{}, err
	}
	if len(response.Topics) != 1 {
		return description{}, fmt.Errorf("the broker has described %d topics", len(response.Topics))
	}
	topic := response.Topics[0]
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return description{}, err
	}
	d := description{id: topic.TopicID, leaders: map[int32]leader{}}
	for _, p := range topic.Partitions {
		d.leaders[p.Partition] = leader{broker: p.Leader, epoch: p.LeaderEpoch}
	}
	for _, registered := range response.Brokers {
		isReplica := slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.Replicas) > 1 && slices.Contains(p.Replicas, registered.NodeID)
		})
		if isReplica {
			d.replicas = append(d.replicas, registered.NodeID)
		}
	}
	return d, nil
}
