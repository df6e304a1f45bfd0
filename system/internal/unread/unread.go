// Package unread raises an alert for events that Kafka has deleted or lost before the bridge read them.
//
// Deleted ones lie between the group's committed offset and the start of the partition. But a partition has no committed
// offset before its first event, and Kafka forgets it after seven days without a member, which is also when it deletes
// the events. So table kafka_positions keeps a copy. A group that is new to the table begins at the start of each
// partition: what was deleted before that raises nothing.
//
// The copy must never decide where the bridge reads.
package unread

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/notify/alerts"
	"mailproof/system/observe"
)

const (
	sqlSavePosition = `-- save_position
INSERT INTO kafka_positions AS p (consumer_group, topic, partition, next_offset) VALUES ($1, $2, $3, $4)
ON CONFLICT (consumer_group, topic, partition) DO UPDATE SET next_offset = $4 WHERE p.next_offset <> $4`

	// A group without an offset reads from the start ($4), which is below the copy if the topic was made anew.
	sqlRecallPosition = `-- recall_position
INSERT INTO kafka_positions AS p (consumer_group, topic, partition, next_offset) VALUES ($1, $2, $3, $4)
ON CONFLICT (consumer_group, topic, partition) DO UPDATE SET next_offset = least(p.next_offset, $4)
RETURNING next_offset`
)

const advice = "Run bookingd re-emit for their bookings: docs/runbooks/README.md#eventsdeleted shows how to find them"

// Watch looks after one consumer group.
type Watch struct {
	DB           *pgxpool.Pool
	Group, Topic string
	Raise        func(context.Context, ...alerts.Alert) error

	sampled map[int32]observe.Partition // the last ones that Sample has finished
}

// Sample checks the partitions that have changed, and copies their offsets. It finds a gap even if no event follows it.
// It is not for use by several goroutines at once.
func (w *Watch) Sample(ctx context.Context, partitions []observe.Partition) error {
	if w.sampled == nil {
		w.sampled = map[int32]observe.Partition{}
	}
	for _, p := range partitions {
		if last, ok := w.sampled[p.Partition]; ok && last == p {
			continue
		}
		if err := w.Check(ctx, p.Partition, p.Committed, p.Start); err != nil {
			return err
		}
		if p.Committed >= 0 {
			if _, err := w.DB.Exec(ctx, sqlSavePosition, w.Group, w.Topic, p.Partition, p.Committed); err != nil {
				return fmt.Errorf("save the position in partition %d: %w", p.Partition, err)
			}
		}
		w.sampled[p.Partition] = p
	}
	return nil
}

// Check raises the alert if a partition starts after the group's next offset, which is -1 if Kafka has none. The same
// range makes one alert.
func (w *Watch) Check(ctx context.Context, partition int32, next, start int64) error {
	if next < 0 {
		if err := w.DB.QueryRow(ctx, sqlRecallPosition, w.Group, w.Topic, partition, start).Scan(&next); err != nil {
			return fmt.Errorf("read the position in partition %d: %w", partition, err)
		}
	}
	if next >= start {
		return nil
	}
	offsets := fmt.Sprintf("offsets %d to %d", next, start-1)
	return w.Raise(ctx, alerts.Alert{
		Kind: alerts.EventsDeleted, Subject: fmt.Sprintf("%s/%d", w.Topic, partition), Occurrence: offsets,
		Detail: "Kafka deleted the events at " + offsets + " unread, so their emails are neither sent nor cancelled. " + advice,
	})
}

// Lost raises the alert for a partition whose end a broker has lost. Nobody knows how many unread events that had.
func (w *Watch) Lost(ctx context.Context, loss *kgo.ErrDataLoss) error {
	return w.Raise(ctx, alerts.Alert{
		Kind: alerts.EventsDeleted, Subject: fmt.Sprintf("%s/%d", w.Topic, loss.Partition),
		Occurrence: fmt.Sprintf("lost at offset %d of epoch %d", loss.ConsumedTo, loss.ConsumedToEpoch),
		Detail: fmt.Sprintf("Kafka lost the end of the partition, and notifyd went back from offset %d to %d. "+
			"If unread events were lost, their emails are neither sent nor cancelled. %s", loss.ConsumedTo, loss.ResetTo, advice),
	})
}
