package kafka

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/overtake"
)

func (c *Consumer) newReaderAhead() *overtake.Reader {
	return overtake.NewReader(overtake.Config{
		Brokers: c.cfg.Brokers, KafkaOpts: c.clientOpts(), ClientID: c.cfg.Member + "-ahead",
		Group: c.cfg.Group, Topic: c.cfg.Topic, Batch: batchSize(), Log: c.cfg.Log,
	})
}

// mayReadAhead is false while the group's offsets are in doubt.
func (c *Consumer) mayReadAhead(fetches kgo.Fetches) bool {
	return c.cfg.Overtake && !c.uncommitted && fetches.Err() == nil && time.Since(c.lostAt) > staleFor
}

// handOnAhead handles the events that overtake the rest of the backlog. It runs after a batch, before any rebalance.
func (c *Consumer) handOnAhead(ctx context.Context, client *kgo.Client, fetches kgo.Fetches) {
	hasBacklog := client.BufferedFetchRecords() > 0 || endsEarly(fetches)
	if c.uncommitted || !hasBacklog {
		c.ahead.Stop()
		return
	}
	c.ahead.HandOn(func(records []*kgo.Record) error { return c.process(ctx, records) })
}

// endsEarly reports whether a partition of the fetches has further records to read.
func endsEarly(fetches kgo.Fetches) bool {
	unread := map[int32]bool{} // a batch can have two fetches of a partition
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) > 0 {
			unread[p.Partition] = p.Records[len(p.Records)-1].Offset+1 < p.LastStableOffset
		}
	})
	return slices.Contains(slices.Collect(maps.Values(unread)), true)
}
