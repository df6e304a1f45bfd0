package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

const (
	// sharedReaders are in the lists of both callers. They fill several small batches.
	sharedReaders = 120
	// BacklogBookings have their cancellations repeated in a backlog. They are enough to fill every partition.
	BacklogBookings = 40
	// backlogBatches is the size of a backlog in a schedule, but it has at most maxBacklogEvents: three batches as shipped.
	backlogBatches, maxBacklogEvents = 40, 1500
)

// submitTwice is [faults.Site.SubmitTwice].
func (env *Env) submitTwice(ctx context.Context, id string) (faults.Witness, error) {
	first := NewMarketing(env, id, "listed", sharedReaders)
	second := NewMarketing(env, id, "", 0)
	for _, to := range slices.Backward(first.Recipients) {
		second.Add(strings.Replace(to, "@subscribers.test", "@SUBSCRIBERS.test", 1))
	}
	for _, to := range first.Recipients[:sharedReaders/10] {
		first.Add(strings.Replace(to, "@subscribers.test", "@Subscribers.TEST", 1))
	}
	var calls errgroup.Group
	for _, caller := range []*Marketing{first, second} {
		caller.Pace = 2 * time.Second // so that the calls overlap, and other faults can cut them off
		calls.Go(func() error {
			_, err := caller.HandOver(ctx, time.Time{})
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return faults.Witness{}, err
	}
	lines := len(first.Recipients) + len(second.Recipients)
	return faults.Witness{Text: fmt.Sprintf("two calls with %d lines for %d recipients were accepted", lines, sharedReaders), Count: lines}, nil
}

// repeatCancellations is [faults.Site.RepeatCancellations].
func (env *Env) repeatCancellations(ctx context.Context, id string) (faults.Witness, error) {
	cancelled := GroupOfCustomers(env, id, BacklogBookings, time.Millisecond)
	for i := range cancelled {
		cancelled[i].Overtaken = true
	}
	NewClients(env.Target, evidence.Now, env.Record).Drive(ctx, evidence.Now(), cancelled, nil)
	events := min(maxBacklogEvents, backlogBatches*env.System.kafkaBatch)
	if err := env.ProduceCancellations(ctx, cancelled, events); err != nil {
		return faults.Witness{}, err
	}
	return faults.Witness{Text: fmt.Sprintf("Kafka accepted %d repeated cancellations", events), Count: events}, nil
}

// ProduceCancellations repeats the cancellations of these bookings, in so many events.
func (env *Env) ProduceCancellations(ctx context.Context, cancelled []Booking, events int) error {
	records := make([]*kgo.Record, events)
	for i := range records {
		booking := cancelled[i%len(cancelled)]
		event := BookingEvent()
		event["event_type"] = "BookingCancelled"
		event["event_id"] = "backlog-of-" + booking.ID
		event["booking_id"] = booking.ID
		event["dedupe_key"] = env.Target.Key(booking.ID, 1)
		event["data"] = map[string]any{"recipient": booking.Recipient}
		records[i] = kgo.KeyStringRecord(booking.ID, encode(event))
		records[i].Headers = []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte("customer")}}
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(env.Brokers...), kgo.DefaultProduceTopic(env.Topic))
	if err != nil {
		return err
	}
	defer producer.Close()
	return producer.ProduceSync(ctx, records...).FirstErr()
}
