package targets

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
)

// repeatsInBatch keep a consumer that takes the records in turn busy for as long as a worker needs to claim the message.
// One that stores them together leaves that time only if the cancellation fails.
const repeatsInBatch = 30

// produceCancelled writes a request, its repeats and its cancellation in one batch. The cancellation of a
// reminder is that of its booking, and follows it at once.
func (p *Pipeline) produceCancelled(ctx context.Context, n Notification, request []byte) error {
	key, repeats := n.Key, repeatsInBatch
	cancel, err := n.event("cancel")
	if n.Booking != "" {
		key, repeats = n.Booking, 1
		cancel, err = earlyCancellation(n.Booking, n.To)
	}
	if err != nil {
		return err
	}
	if err := p.produceBatch(ctx, key, append(slices.Repeat([][]byte{request}, repeats), cancel)); err != nil {
		return fmt.Errorf("produce a batch for %s: %w", key, err)
	}
	return nil
}

// batched tells that a record is in its batch. An earlier flush could send the first records alone.
type batched chan struct{}

func (b batched) OnProduceRecordPartitioned(*kgo.Record, int32) { b <- struct{}{} }

func (p *Pipeline) produceBatch(ctx context.Context, key string, bodies [][]byte) error {
	added, results := make(batched, len(bodies)), make(chan error, len(bodies))
	producer, err := kgo.NewClient(kgo.SeedBrokers(p.cfg.Stack.Kafka().Brokers()...), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.ManualFlushing(), kgo.WithHooks(added))
	if err != nil {
		return err
	}
	defer producer.Close()
	headers := []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte(evidence.ProducerOneBatch)}}
	for _, body := range bodies {
		producer.Produce(ctx, &kgo.Record{Topic: p.topic, Key: []byte(key), Value: body, Headers: headers}, func(_ *kgo.Record, err error) { results <- err })
	}
	for range bodies {
		select {
		case <-added:
		case err := <-results:
			return errors.Join(errors.New("a record ended before the flush"), err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err = producer.Flush(ctx)
	for i := 0; i < len(bodies) && err == nil; i++ {
		err = <-results
	}
	return err
}
