package targets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/infra/kafka"
)

// topicTimeout bounds reading the whole topic.
const topicTimeout = time.Minute

// Topics reads the topics of the pipeline in Kafka, and writes to them as other producers do.
type Topics struct {
	Events string // about bookings and requests, for the mail service
	Mail   string // events about emails, for the booking service
	Group  string // the consumer group of the bridge, which reads Events

	kafka    infra.Kafka
	outbox   *Outbox // has the events that are repeated
	producer sharedProducer
}

// produce as the relay does: records of a booking come to one partition.
func (t *Topics) produce(ctx context.Context, booking string, body []byte) error {
	producer, err := t.producer.get(t.kafka.Brokers())
	if err != nil {
		return fmt.Errorf("produce for %s: %w", booking, err)
	}
	record := &kgo.Record{
		Topic: t.Events, Key: []byte(booking), Value: body,
		Headers: []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte("customer")}},
	}
	if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		return fmt.Errorf("produce for %s: %w", booking, err)
	}
	return nil
}

// RepeatCancel waits until the booking's events are published, then produces the cancellation
// of that generation again. So does a relay that died before marking it as published.
func (t *Topics) RepeatCancel(ctx context.Context, booking string, generation int) error {
	if err := t.outbox.awaitPublished(ctx, booking); err != nil {
		return err
	}
	body, err := t.outbox.event(ctx, booking, eventCancelled, generation)
	if err != nil {
		return err
	}
	return t.produce(ctx, booking, body)
}

// RepeatConfirm puts the booking's first confirmation on the topic once more, as
// soon as it is published: byte for byte, or as an event of another id.
func (t *Topics) RepeatConfirm(ctx context.Context, booking string, foreign bool) error {
	if err := t.outbox.awaitPublished(ctx, booking); err != nil {
		return err
	}
	body, err := t.outbox.event(ctx, booking, eventConfirmed, 1)
	if err != nil {
		return err
	}
	if foreign {
		body, err = withNewEventID(body)
		if err != nil {
			return fmt.Errorf("event of %s: %w", booking, err)
		}
	}
	return t.produce(ctx, booking, body)
}

// withNewEventID returns the same event, as another producer would write it.
func withNewEventID(body []byte) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, err
	}
	fields["event_id"] = json.RawMessage(strconv.Quote(uuid.New().String()))
	return json.Marshal(fields)
}

// CancelOvertakes produces a cancellation before the booking's first event, as a relay that
// does not keep the order could (TRAP-2-7, LAB-TOMB).
func (t *Topics) CancelOvertakes(ctx context.Context, booking, recipient string) error {
	body, err := earlyCancellation(booking, recipient)
	if err != nil {
		return fmt.Errorf("cancellation of %s: %w", booking, err)
	}
	return t.produce(ctx, booking, body)
}

func earlyCancellation(booking, recipient string) ([]byte, error) {
	id := uuid.NewV7()
	e := bookingEvent{
		EventID: id.String(), EventType: eventCancelled, Version: 1, OccurredAt: time.Now(),
		BookingID: booking, Generation: 1, DedupeKey: ticketKey(booking, 1),
	}
	e.Data.Recipient = recipient
	return json.Marshal(e)
}

// malformed marks the records of [Topics.ProduceRecord].
const malformed = "malformed"

// ProduceRecord puts a record that no service writes on a topic.
func (t *Topics) ProduceRecord(ctx context.Context, topic, key, value string) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(t.kafka.Brokers()...))
	if err != nil {
		return fmt.Errorf("produce a malformed record: %w", err)
	}
	defer producer.Close()
	record := &kgo.Record{
		Topic: topic, Key: []byte(key), Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte(malformed)}},
	}
	if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		return fmt.Errorf("produce a malformed record: %w", err)
	}
	return nil
}

// repeatsInBatch keep a consumer that takes the records in turn busy for as long as a worker needs to claim the message.
// One that stores them together leaves that time only if the cancellation fails.
const repeatsInBatch = 30

// produceCancelled writes a request, its repeats and its cancellation in one batch. The cancellation of a
// reminder is that of its booking, and follows it at once.
func (t *Topics) produceCancelled(ctx context.Context, n Notification, request []byte) error {
	key, repeats := n.Key, repeatsInBatch
	cancel, err := n.event("cancel")
	if n.Booking != "" {
		key, repeats = n.Booking, 1
		cancel, err = earlyCancellation(n.Booking, n.To)
	}
	if err != nil {
		return err
	}
	if err := t.produceBatch(ctx, key, append(slices.Repeat([][]byte{request}, repeats), cancel)); err != nil {
		return fmt.Errorf("produce a batch for %s: %w", key, err)
	}
	return nil
}

// batched tells that a record is in its batch. An earlier flush could send the first records alone.
type batched chan struct{}

func (b batched) OnProduceRecordPartitioned(*kgo.Record, int32) { b <- struct{}{} }

func (t *Topics) produceBatch(ctx context.Context, key string, bodies [][]byte) error {
	added, results := make(batched, len(bodies)), make(chan error, len(bodies))
	producer, err := kgo.NewClient(kgo.SeedBrokers(t.kafka.Brokers()...), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.ManualFlushing(), kgo.WithHooks(added))
	if err != nil {
		return err
	}
	defer producer.Close()
	headers := []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte(evidence.ProducerOneBatch)}}
	for _, body := range bodies {
		producer.Produce(ctx, &kgo.Record{Topic: t.Events, Key: []byte(key), Value: body, Headers: headers}, func(_ *kgo.Record, err error) { results <- err })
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

// readTopic reads every record of the topic, from its first offset to the end
// as it is now.
func (t *Topics) readTopic(ctx context.Context) ([]evidence.TopicRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	recs, err := kafka.ReadTopic(ctx, t.kafka.Brokers(), t.Events)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", t.Events, err)
	}
	out := make([]evidence.TopicRecord, len(recs))
	for i, r := range recs {
		out[i] = evidence.TopicRecord{Partition: r.Partition, Offset: r.Offset, Booking: string(r.Key), Time: r.Timestamp}
		for _, h := range r.Headers {
			if h.Key == evidence.HeaderProducer {
				out[i].Producer = string(h.Value)
			}
		}
		var e struct {
			bookingEvent
			Notification *struct{ Key string }
		}
		if out[i].Producer != malformed && json.Unmarshal(r.Value, &e) == nil { // what cannot be read has no key
			out[i].EventID = e.EventID
			out[i].Key = e.DedupeKey
			out[i].Type = e.EventType
			if e.Notification != nil {
				out[i].Key = requestKey(e.Notification.Key)
			}
		}
	}
	return out, nil
}

// Produced is when the relay handed each event to its producer, by dedupe key:
// the timestamp of its record, whole milliseconds of the wall clock.
func (t *Topics) Produced(ctx context.Context) (map[string]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	recs, err := kafka.ReadTopic(ctx, t.kafka.Brokers(), t.Events)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", t.Events, err)
	}
	out := make(map[string]time.Time, len(recs))
	for _, r := range recs {
		var e bookingEvent
		if json.Unmarshal(r.Value, &e) == nil {
			out[e.DedupeKey] = r.Timestamp
		}
	}
	return out, nil
}

// committed returns the offset up to which notifyd has consumed each partition of the event topic. A partition
// whose offset Kafka does not give is left out, so its events count as unread.
func (t *Topics) committed(ctx context.Context) map[int32]int64 {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(t.kafka.Brokers()...))
	if err != nil {
		return nil
	}
	defer client.Close()
	fetched, err := kadm.NewClient(client).FetchOffsets(ctx, t.Group)
	if err != nil {
		return nil
	}
	offsets := map[int32]int64{}
	for partition, offset := range fetched[t.Events] {
		if offset.Err == nil {
			offsets[partition] = offset.At
		}
	}
	return offsets
}
