package targets

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// committed returns the offset up to which notifyd has consumed each partition of the event topic. A partition
// whose offset Kafka does not give is left out, so its events count as unread.
func (p *Pipeline) committed(ctx context.Context) map[int32]int64 {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.cfg.Stack.Kafka().Brokers()...))
	if err != nil {
		return nil
	}
	defer client.Close()
	fetched, err := kadm.NewClient(client).FetchOffsets(ctx, p.Group())
	if err != nil {
		return nil
	}
	offsets := map[int32]int64{}
	for partition, offset := range fetched[p.topic] {
		if offset.Err == nil {
			offsets[partition] = offset.At
		}
	}
	return offsets
}
