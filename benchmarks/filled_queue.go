package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/internal/sleep"
)

const (
	// probeMessages is more than the consumers of any cell can prefetch.
	probeMessages = 500
	// queueWarmUp lets the lane open its connections before a sample begins.
	queueWarmUp = time.Second
)

// lane names one of notifyd's queues, and has its default number of consumers.
type lane struct {
	name      string
	consumers int
}

var (
	ticketLane    = lane{"ticket", ticketConsumers}
	marketingLane = lane{"marketing", shippedMarketingConsumers}
)

func (l lane) queue() string { return "q.notify." + l.name }

// queueSample is what one notifyd did while its queue had a backlog.
type queueSample struct {
	PerSecond   float64 `json:"per_second"`
	Seconds     float64 `json:"seconds"`
	Prefetch    int     `json:"prefetch"`    // as the broker applied it
	Connections int     `json:"connections"` // to the mail server, at one time
}

var errQueueEmptied = errors.New("the queue was empty before the sample ended")

// sampleQueue measures a new notifyd. If the backlog does not last, it begins again with a larger one, which later samples keep.
func (r *runner) sampleQueue(ctx context.Context, l lane, env map[string]string) (queueSample, error) {
	for {
		sample, err := r.sampleBacklog(ctx, l, env)
		if !errors.Is(err, errQueueEmptied) {
			return sample, err
		}
		r.size.queuedEmails *= 2
		r.say("%v; again with %d emails", err, r.size.queuedEmails)
	}
}

func (r *runner) sampleBacklog(ctx context.Context, l lane, env map[string]string) (sample queueSample, err error) {
	s, err := r.start(ctx, systemConfig{name: "queue", env: env, defaults: true})
	if err != nil {
		return sample, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	q, err := dialQueue(r.stack.RabbitMQ().URLs(s.Queues.Vhost)[0], l.queue())
	if err != nil {
		return sample, err
	}
	defer func() { err = errors.Join(err, q.conn.Close()) }()

	messages, err := r.storeEmails(ctx, s, l, r.size.queuedEmails)
	if err != nil {
		return sample, err
	}
	sample.Prefetch, err = s.probePrefetch(ctx, q, l.consumers, messages[:probeMessages])
	if err != nil {
		return sample, err
	}
	if err := q.publishAll(ctx, messages[probeMessages:]); err != nil {
		return sample, err
	}
	if !sleep.For(ctx, queueWarmUp) {
		return sample, context.Cause(ctx)
	}

	began := time.Now()
	before := s.stored()
	if !sleep.For(ctx, r.size.queueSample) {
		return sample, context.Cause(ctx)
	}
	sample.Seconds = time.Since(began).Seconds()
	sample.PerSecond = float64(s.stored()-before) / sample.Seconds
	left, err := q.inspect()
	sample.Connections = s.connections()
	switch {
	case err != nil:
		return sample, err
	case s.stored() <= 1:
		return sample, fmt.Errorf("no email of %s arrived", q.name)
	case left.Messages == 0:
		return sample, errQueueEmptied
	}
	return sample, nil
}

// copyRowSQL adds %d PENDING copies of the only row, and returns a message's body for each.
const copyRowSQL = `
WITH copies AS (
  INSERT INTO notifications
    (id, dedupe_key, booking_id, campaign_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, published_at)
  SELECT gen_random_uuid(), dedupe_key || i, CASE booking_id WHEN '' THEN '' ELSE booking_id || i END, campaign_id, event_id || i,
    type, channel, i || recipient, payload, 'PENDING', generation, attempt_limit, now()
  FROM notifications, generate_series(1, %d) i
  RETURNING id, dedupe_key, type, channel, recipient
)
SELECT array_agg(json_build_object('notificationId', id, 'dedupeKey', dedupe_key, 'type', type, 'channel', channel, 'to', recipient)::text)
FROM copies`

// storeEmails sends one email through the system, stores n copies of its row, and returns their messages. The system's
// own intake would publish a campaign in chunks, and would compete with the workers for the CPU.
func (r *runner) storeEmails(ctx context.Context, s *system, l lane, n int) (messages []amqp091.Publishing, err error) {
	if l == marketingLane {
		err = s.campaign(ctx, 1)
	} else {
		_, err = r.send(ctx, s, "queue", 1)
	}
	if err != nil {
		return nil, err
	}
	if err := awaitStored(ctx, s, 1); err != nil {
		return nil, err
	}
	databases := s.Databases()
	var bodies []string
	if err := ask(ctx, databases[len(databases)-1].URL, fmt.Sprintf(copyRowSQL, n), &bodies); err != nil {
		return nil, err
	}
	for _, body := range bodies {
		messages = append(messages, amqp091.Publishing{DeliveryMode: amqp091.Persistent, Body: []byte(body)})
	}
	return messages, nil
}

// probePrefetch publishes messages while notifyd is paused, and asks the broker how many it has delivered to each consumer.
func (s *system) probePrefetch(ctx context.Context, q *bareQueue, consumers int, messages []amqp091.Publishing) (_ int, err error) {
	err = awaitFlood(ctx, fmt.Sprintf("%s has %d consumers", q.name, consumers), func() (bool, error) {
		state, err := q.inspect()
		return state.Consumers == consumers, err
	})
	if err != nil {
		return 0, err
	}
	processes := s.Processes()
	notifyd := processes[len(processes)-1]
	if err := notifyd.Pause(ctx); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, notifyd.Resume(context.WithoutCancel(ctx))) }()
	if err := q.publishAll(ctx, messages); err != nil {
		return 0, err
	}
	state, err := q.inspect()
	delivered := len(messages) - state.Messages
	// It is rounded up, because the first email's ack may still be missing.
	return (delivered + consumers - 1) / consumers, err
}
