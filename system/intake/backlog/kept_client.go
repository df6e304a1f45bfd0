package backlog

import (
	"context"
	"time"

	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
)

// keptTimeout limits a request on connections that are already open. Their broker may have fallen silent since, and only
// new connections pass over such a broker.
const keptTimeout = time.Second

// keptClient keeps its connections while they work. It is not for use by several goroutines at once.
type keptClient struct {
	group  Group
	source *brokerOffsets // nil while it has no client
}

func (k *keptClient) read(ctx context.Context) ([]kafkaclient.Partition, error) {
	return k.ask(ctx, func(source brokerOffsets) offsets { return source })
}

// askLeaders returns nil if the leader of each partition answers.
func (k *keptClient) askLeaders(ctx context.Context) error {
	_, err := k.ask(ctx, func(source brokerOffsets) offsets { return leadersOnly{source} })
	return err
}

// leadersOnly needs no more of Kafka than a relay does. It returns no partitions, and leaves out the group's coordinator,
// which a new cluster takes seconds to set up.
type leadersOnly struct{ brokerOffsets }

func (l leadersOnly) partitions(ctx context.Context) ([]kafkaclient.Partition, error) {
	_, err := l.Ends(ctx)
	return nil, err
}

func (k *keptClient) ask(ctx context.Context, view func(brokerOffsets) offsets) ([]kafkaclient.Partition, error) {
	if k.source != nil {
		limited, cancel := context.WithTimeout(ctx, keptTimeout)
		defer cancel()
		if partitions, err := awaitOffsets(limited, view(*k.source)); err == nil {
			return partitions, nil
		}
		k.disconnect()
	}
	source, err := k.group.connect()
	if err != nil {
		return nil, err
	}
	source.Stable = true
	k.source = &source
	partitions, err := awaitOffsets(ctx, view(source))
	if err != nil {
		k.disconnect()
	}
	return partitions, err
}

// skipAborted must follow a read that has succeeded.
func (k *keptClient) skipAborted(ctx context.Context, partition int32, next int64) (int64, error) {
	return k.source.SkipAborted(ctx, partition, next)
}

func (k *keptClient) disconnect() {
	if k.source != nil {
		k.source.close()
		k.source = nil
	}
}

// awaitOffsets returns the first offsets that Kafka gives, or why it has stopped waiting for them.
func awaitOffsets(ctx context.Context, source offsets) ([]kafkaclient.Partition, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := make(chan []kafkaclient.Partition, 1)
	failures := make(chan error)
	go func() { // a request to a silent broker can outlast its context
		for ctx.Err() == nil {
			partitions, err := source.partitions(ctx)
			if err == nil {
				found <- partitions
				return
			}
			select {
			case failures <- err:
			case <-ctx.Done():
			}
			_ = retry.Sleep(ctx, pollInterval) // the loop sees the end of ctx
		}
	}()
	pings := make(chan struct{})
	go ping(ctx, source, pings)

	noResponse := time.NewTimer(responseTimeout)
	noOffsets := time.After(progressTimeout)
	var last sample
	for {
		select {
		case partitions := <-found:
			return partitions, nil
		case last.err = <-failures:
		case <-pings:
			noResponse.Reset(responseTimeout)
		case <-noResponse.C:
			return nil, last.explain(errNoResponse)
		case <-noOffsets:
			return nil, last.explain(errNoOffsets)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
