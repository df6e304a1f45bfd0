package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"mailproof/harness/infra/kafka"
	"mailproof/internal/sleep"
)

// mailTopicRecreated stops all writing until the old topic is read to its end, so that no event is deleted with it.
func mailTopicRecreated(s Site, _ Params) Outage {
	const inFlight = 500 * time.Millisecond
	return Outage{Target: "topic of the mail events", Inject: func(ctx context.Context) (Witness, error) {
		s.Proxies.Kafka.FailAllPartitions(kerr.NotEnoughReplicas)
		defer s.Proxies.Kafka.RepairPartition()
		sleep.For(ctx, inFlight)
		var ends map[int32]int64
		read := false
		within(ctx, noticedWithin, func() bool {
			lag, groups, err := GroupLag(ctx, s.Brokers, s.MailTopic)
			if read = err == nil && lag == 0 && groups > 0; read {
				ends, err = kafka.EndOffsets(ctx, s.Brokers, s.MailTopic)
			}
			read = read && err == nil
			return read
		})
		if !read {
			return Witness{}, ctx.Err()
		}
		o := &operator{ctx: ctx} // another fault may stop Kafka meanwhile
		o.until(func() error {
			err := kafka.DeleteTopics(ctx, s.Brokers, s.MailTopic)
			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				return nil
			}
			return err
		})
		o.until(func() error {
			err := s.Stack.Kafka().CreateTopic(ctx, s.MailTopic, len(ends))
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		})
		return Witness{Text: fmt.Sprintf("a topic of %d partitions was deleted and made again", len(ends)), Count: 1}, o.err
	}}
}
