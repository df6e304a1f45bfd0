package kafkaclient

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxFetchBytes limits one response. Kafka exceeds it for a first batch that is larger.
const maxFetchBytes = 256 << 10

// The layout of a record batch: https://kafka.apache.org/documentation/#recordbatch
const (
	lengthAt         = 8
	lengthEndsAt     = 12
	transactionalBit = 1 << 4
	controlBit       = 1 << 5
)

// SkipAborted returns the offset of the first batch from next on of which a consumer of committed records gets anything,
// or the offset where such a consumer must stop.
//
// A group commits only what it has received. It stays before the records of an aborted transaction until it gets the
// transaction's marker, and the marker may be behind another transaction that is still open.
func (r GroupReader) SkipAborted(ctx context.Context, partition int32, next int64) (int64, error) {
	topic, err := r.describe(ctx)
	if err != nil {
		return 0, err
	}
	for {
		fetched, err := r.fetch(ctx, topic, partition, next, readCommitted)
		if err != nil {
			return 0, fmt.Errorf("fetch offset %d of partition %d: %w", next, partition, err)
		}
		after, found := skipAborted(fetched, next)
		if found || after == next {
			return after, nil
		}
		next = after
	}
}

func (r GroupReader) fetch(ctx context.Context, topic description, partition int32, offset int64, isolation int8) (kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.CurrentLeaderEpoch = topic.leaders[partition].epoch
	p.FetchOffset = offset
	p.PartitionMaxBytes = maxFetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel = isolation
	request.MaxBytes = maxFetchBytes
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.Topic, TopicID: topic.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, r.Client.Broker(int(topic.leaders[partition].broker)))
	if err != nil {
		return kmsg.FetchResponseTopicPartition{}, err
	}
	if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return kmsg.FetchResponseTopicPartition{}, errors.Join(errors.New("the response is empty"), kerr.ErrorForCode(response.ErrorCode))
	}
	fetched := response.Topics[0].Partitions[0]
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// batches reads only the headers. franz-go would decompress the records, which can take gigabytes.
func batches(fetched kmsg.FetchResponseTopicPartition) iter.Seq[kmsg.RecordBatch] {
	return func(yield func(kmsg.RecordBatch) bool) {
		for rest := fetched.RecordBatches; len(rest) >= lengthEndsAt; {
			size := lengthEndsAt + int(binary.BigEndian.Uint32(rest[lengthAt:]))
			var batch kmsg.RecordBatch
			if size > len(rest) || batch.ReadFrom(rest[:size]) != nil { // the last one may be cut off
				return
			}
			if !yield(batch) {
				return
			}
			rest = rest[size:]
		}
	}
}

func skipAborted(fetched kmsg.FetchResponseTopicPartition, next int64) (after int64, found bool) {
	for batch := range batches(fetched) {
		if batch.NumRecords > 0 && !isAborted(batch, fetched.AbortedTransactions) { // compaction can leave a batch empty
			return max(next, batch.FirstOffset), true
		}
		next = max(next, batch.FirstOffset+int64(batch.LastOffsetDelta)+1)
	}
	return next, false
}

// isAborted is right only up to the first marker, which may end an aborted transaction.
func isAborted(batch kmsg.RecordBatch, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
	if batch.Attributes&transactionalBit == 0 || batch.Attributes&controlBit != 0 {
		return false
	}
	return slices.ContainsFunc(aborted, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return t.ProducerID == batch.ProducerID && t.FirstOffset <= batch.FirstOffset
	})
}
