// Package lostevents raises an alert for events that Kafka has deleted or lost before the bridge read them.
//
// Deleted ones lie between the group's committed offset and the start of the partition. But a partition has no committed
// offset before its first event, and Kafka forgets it after seven days without a member, which is also when it deletes
// the events. So table kafka_positions keeps a copy. A group that is new to the table begins at the start of each
// partition: what was deleted before that raises nothing.
//
// The copy is also the only record that survives the loss of Kafka's log, which takes the group's offsets with it. The log
// is lost if the topic has another id, or a partition ends before the copy. The committed offset cannot show that, because
// an operator may move it back. A loss goes unnoticed if new events refill the partition before the next sample.
// The ends must come from the present leaders, because one that was replaced also ends before the copy: see kafkaclient.GroupReader.
//
// The copy must never decide where the bridge reads.
package lostevents

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/observe"
)

const advice = "bookingd repeats its recent events: docs/runbooks/README.md#eventsdeleted shows which others need bookingd re-emit"

// Watch looks after one consumer group.
type Watch struct {
	DB           *pgxpool.Pool
	Group, Topic string
	Raise        func(context.Context, ...alerts.Alert) error

	sampled map[int32]observe.Partition // the last ones that Sample has finished
}

// Topic is what Kafka says of the topic and the group.
type Topic struct {
	ID         string // empty if the brokers report none
	Partitions []observe.Partition
}

// Sample raises the alerts for the topic, and then copies its offsets. It finds a gap even if no event follows it.
// saved must be older than topic, because another process may raise the copy meanwhile. It is not for use by several
// goroutines at once.
func (w *Watch) Sample(ctx context.Context, saved Positions, topic Topic) error {
	var found []alerts.Alert
	if old := saved.topicID(); old != "" && topic.ID != "" && old != topic.ID {
		found = append(found, w.replaced(old, topic.ID))
		saved = nil
	}
	next := Positions{}
	sampled := map[int32]observe.Partition{}
	for _, p := range topic.Partitions {
		at, isKnown := saved[p.Partition]
		isLost := at.next > p.End
		if isLost {
			found = append(found, w.shortened(p, at))
		}
		switch {
		case p.Committed >= 0:
			at.next = min(p.Committed, p.End) // the commit can outlive the events, and must not report their loss again
		case isLost || !isKnown:
			at.next = p.Start
		}
		if at.next < p.Start && w.sampled[p.Partition] != p {
			found = append(found, w.deleted(p.Partition, at.next, p.Start))
		}
		if topic.ID != "" {
			at.topicID = topic.ID
		}
		next[p.Partition] = at
		sampled[p.Partition] = p
	}
	if len(found) > 0 {
		if err := w.Raise(ctx, found...); err != nil {
			return err
		}
	}
	w.sampled = sampled
	return w.save(ctx, saved, next)
}

// Check raises the alert if a partition starts after the group's next offset, which is -1 if Kafka has none. The same
// range makes one alert.
func (w *Watch) Check(ctx context.Context, partition int32, next, start int64) error {
	if next < 0 {
		saved, err := w.Load(ctx)
		at, isKnown := saved[partition]
		if err != nil || !isKnown {
			return err
		}
		next = at.next
	}
	if next >= start {
		return nil
	}
	return w.Raise(ctx, w.deleted(partition, next, start))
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

func (w *Watch) deleted(partition int32, next, start int64) alerts.Alert {
	offsets := fmt.Sprintf("offsets %d to %d", next, start-1)
	return alerts.Alert{
		Kind: alerts.EventsDeleted, Subject: fmt.Sprintf("%s/%d", w.Topic, partition), Occurrence: offsets,
		Detail: "Kafka deleted the events at " + offsets + " unread, so their emails are neither sent nor cancelled. " + advice,
	}
}

func (w *Watch) shortened(p observe.Partition, at position) alerts.Alert {
	return alerts.Alert{
		Kind: alerts.EventsDeleted, Subject: fmt.Sprintf("%s/%d", w.Topic, p.Partition),
		Occurrence: fmt.Sprintf("lost offset %d, saved at %s", at.next, at.savedAt.UTC().Format(time.RFC3339Nano)),
		Detail: fmt.Sprintf("Kafka lost the end of the partition: notifyd had read up to offset %d, and it now ends at %d. "+
			"If unread events were lost, their emails are neither sent nor cancelled. %s", at.next, p.End, advice),
	}
}

func (w *Watch) replaced(old, id string) alerts.Alert {
	return alerts.Alert{
		Kind: alerts.EventsDeleted, Subject: w.Topic, Occurrence: fmt.Sprintf("id %s became %s", old, id),
		Detail: fmt.Sprintf("The topic was made anew, or is in another cluster: its id was %s, and is now %s. "+
			"If the old one had unread events, their emails are neither sent nor cancelled. %s", old, id, advice),
	}
}
