package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// gap is where the client may have passed over deleted records: see [Config.Deleted].
type gap struct {
	partition   int32
	next, start int64
}

// noOffset is Kafka's offset of a group that has committed none.
const noOffset = -1

// reportDeleted must come before the commit of the fetches, which erases the only trace of a gap: below the start of a
// partition, the client resumes there without an error. It fails only when ctx ends.
func (c *Consumer) reportDeleted(ctx context.Context, client *kgo.Client, fetches kgo.Fetches) error {
	retrier := c.cfg.Handler.Retry
	retrier.Works = nil // with it, Do could give up
	for _, g := range findGaps(client.CommittedOffsets()[c.cfg.Topic], fetches) {
		if g.next != noOffset {
			c.cfg.Log.Error("Kafka has deleted events unread", "topic", c.cfg.Topic, "partition", g.partition,
				"first_offset", g.next, "last_offset", g.start-1)
		}
		if c.cfg.Deleted == nil {
			continue
		}
		err := retrier.Do(ctx, "report deleted events", nil, func(ctx context.Context) error {
			return c.cfg.Deleted(ctx, g.partition, g.next, g.start)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// reportLost returns when the loss is reported, or ctx has ended. The client goes on reading by itself.
func (c *Consumer) reportLost(ctx context.Context, loss *kgo.ErrDataLoss) {
	c.cfg.Log.Error("Kafka has lost events", "topic", loss.Topic, "partition", loss.Partition, "error", loss)
	if c.cfg.Lost == nil {
		return
	}
	retrier := c.cfg.Handler.Retry
	retrier.Works = nil // with it, Do could give up
	_ = retrier.Do(ctx, "report lost events", nil, func(ctx context.Context) error { return c.cfg.Lost(ctx, loss) })
}

// findGaps leaves out the offsets that are missing after the start of a partition, such as those of an aborted transaction.
func findGaps(committed map[int32]kgo.EpochOffset, fetches kgo.Fetches) (gaps []gap) {
	fetchedUntil := map[int32]int64{} // a batch can have two fetches of a partition
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) == 0 {
			return
		}
		first := p.Records[0].Offset
		next, continues := fetchedUntil[p.Partition]
		if !continues {
			next = committedOffset(committed, p.Partition)
		}
		if start := min(p.LogStartOffset, first); start > max(next, 0) {
			gaps = append(gaps, gap{partition: p.Partition, next: next, start: start})
		}
		fetchedUntil[p.Partition] = p.Records[len(p.Records)-1].Offset + 1
	})
	return gaps
}

func committedOffset(committed map[int32]kgo.EpochOffset, partition int32) int64 {
	if at, ok := committed[partition]; ok {
		return at.Offset
	}
	return noOffset
}
