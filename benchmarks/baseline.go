package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	gosmtp "github.com/emersion/go-smtp"
	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

var (
	// baselineEvent is about as long as an event of the system.
	baselineEvent = strings.Repeat("e", 450)
	// baselineEmail is about as long as the body of a ticket email.
	baselineEmail = strings.Repeat(strings.Repeat("m", 70)+"\r\n", 40)
)

// baseline does what a ticket cannot do without, one step after the other, with
// bare clients on kept connections.
type baseline struct {
	pg       *pgx.Conn
	producer *kgo.Client
	consumer *kgo.Client
	topic    string
	queue    *bareQueue
	received <-chan struct{}
	server   *smtp.Server
	client   *gosmtp.Client
	close    []func() error // in the order in which they were opened
	n        int            // emails so far
}

const baselineTables = `
CREATE TABLE baseline_outbox (id bigserial PRIMARY KEY, body text NOT NULL);
CREATE TABLE baseline_emails (id bigint PRIMARY KEY, body text NOT NULL, state text NOT NULL)`

func (r *runner) startBaseline(ctx context.Context) (_ *baseline, err error) {
	name := r.name("baseline")
	b := &baseline{topic: name}
	defer func() {
		if err != nil {
			err = errors.Join(err, b.stop())
		}
	}()
	if b.pg, err = r.bareDatabase(ctx, name, baselineTables); err != nil {
		return nil, err
	}
	b.close = append(b.close, func() error { return b.pg.Close(context.WithoutCancel(ctx)) })
	if err := r.stack.Kafka().CreateTopic(ctx, b.topic, 1); err != nil {
		return nil, err
	}
	brokers := kgo.SeedBrokers(r.stack.Kafka().Brokers()...)
	if b.producer, err = kgo.NewClient(brokers, kgo.RequiredAcks(kgo.AllISRAcks())); err != nil {
		return nil, err
	}
	b.close = append(b.close, func() error { b.producer.Close(); return nil })
	if b.consumer, err = kgo.NewClient(brokers, kgo.ConsumeTopics(b.topic)); err != nil {
		return nil, err
	}
	b.close = append(b.close, func() error { b.consumer.Close(); return nil })
	if b.queue, err = r.bareQueue(ctx, name); err != nil {
		return nil, err
	}
	b.close = append(b.close, b.queue.close)
	received, stop, err := b.queue.consume(1, 1, noWork)
	if err != nil {
		return nil, err
	}
	b.received = received
	b.close = append(b.close, stop)
	if b.server, err = smtp.Start(smtp.Options{}); err != nil {
		return nil, err
	}
	b.close = append(b.close, b.server.Close)
	if b.client, err = gosmtp.Dial(b.server.Addr()); err != nil {
		return nil, err
	}
	b.close = append(b.close, b.client.Quit)
	return b, nil
}

func (b *baseline) stop() error {
	var errs []error
	for i := range b.close {
		errs = append(errs, b.close[len(b.close)-1-i]())
	}
	return errors.Join(errs...)
}

// measureBaseline makes one round at each intended time. A round that is due while
// the one before it runs waits for it, and counts from its own beginning.
func (r *runner) measureBaseline(ctx context.Context, tickets schedule, into HopTimes) (err error) {
	b, err := r.startBaseline(ctx)
	if err != nil {
		return fmt.Errorf("baseline: %w", err)
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	for range warmUp {
		if err := b.round(ctx, map[string]Samples{}); err != nil {
			return err
		}
	}
	repeat := map[string]Samples{}
	start := evidence.Now()
	for _, t := range tickets {
		if !sleep.For(ctx, time.Duration(start+int64(t.At)-evidence.Now())) {
			return context.Cause(ctx)
		}
		if err := b.round(ctx, repeat); err != nil {
			return err
		}
	}
	into.add(repeat)
	return nil
}

// round does the durable work of one ticket. Each step has the name of the hop that
// does the same work in the system.
func (b *baseline) round(ctx context.Context, into map[string]Samples) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	b.n++
	sql := func(statement string, args ...any) func() error {
		return func() error {
			_, err := b.pg.Exec(ctx, statement, args...)
			return err
		}
	}
	began := evidence.Now()
	from := began
	for _, step := range []struct {
		hop string
		do  func() error
	}{
		{"commit", sql(`INSERT INTO baseline_outbox (body) VALUES ($1)`, baselineEvent)},
		{"Kafka", func() error { return b.throughKafka(ctx) }},
		{"bridge", sql(`INSERT INTO baseline_emails (id, body, state) VALUES ($1, $2, 'PENDING')`, b.n, baselineEvent)},
		{"RabbitMQ", func() error { return b.throughRabbitMQ(ctx) }},
		{"claim", sql(`UPDATE baseline_emails SET state = 'SENDING' WHERE id = $1`, b.n)},
		{"SMTP", func() error { return sendBare(b.client, fmt.Sprintf("baseline:%d", b.n)) }},
		{"mark", sql(`UPDATE baseline_emails SET state = 'SENT' WHERE id = $1`, b.n)},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("baseline: %s: %w", step.hop, err)
		}
		now := evidence.Now()
		into[step.hop] = append(into[step.hop], between(from, now))
		from = now
	}
	into[endToEnd] = append(into[endToEnd], between(began, from))
	return nil
}

func (b *baseline) throughKafka(ctx context.Context) error {
	if err := b.producer.ProduceSync(ctx, &kgo.Record{Topic: b.topic, Value: []byte(baselineEvent)}).FirstErr(); err != nil {
		return err
	}
	for {
		fetches := b.consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil || fetches.NumRecords() > 0 {
			return err
		}
	}
}

func (b *baseline) throughRabbitMQ(ctx context.Context) error {
	if err := b.queue.publish(ctx, 1); err != nil {
		return err
	}
	select {
	case <-b.received:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r *runner) bareDatabase(ctx context.Context, name, tables string) (*pgx.Conn, error) {
	if err := r.stack.Postgres().CreateDatabase(ctx, name); err != nil {
		return nil, err
	}
	conn, err := pgx.Connect(ctx, r.stack.Postgres().URL(name))
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, tables); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

func sendBare(client *gosmtp.Client, key string) error {
	return client.SendMail("tickets@example.test", []string{"guest@customers.test"},
		strings.NewReader("X-Dedupe-Key: "+key+"\r\nSubject: baseline\r\n\r\n"+baselineEmail))
}

// bareQueue is one quorum queue and a channel that publishes to it.
type bareQueue struct {
	name, url string
	conn      *amqp091.Connection
	channel   *amqp091.Channel
}

// bareQueue makes a virtual host with one quorum queue.
func (r *runner) bareQueue(ctx context.Context, name string) (_ *bareQueue, err error) {
	if err := r.stack.RabbitMQ().CreateVhost(ctx, name); err != nil {
		return nil, err
	}
	q, err := dialQueue(r.stack.RabbitMQ().URLs(name)[0], name)
	if err != nil {
		return nil, err
	}
	if _, err := q.channel.QueueDeclare(name, true, false, false, false, amqp091.Table{"x-queue-type": "quorum"}); err != nil {
		return nil, errors.Join(err, q.conn.Close())
	}
	return q, nil
}

// dialQueue opens a channel with publisher confirms. It declares nothing.
func dialQueue(url, name string) (*bareQueue, error) {
	conn, err := amqp091.Dial(url)
	if err != nil {
		return nil, err
	}
	channel, err := conn.Channel()
	if err == nil {
		err = channel.Confirm(false)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &bareQueue{name: name, url: url, conn: conn, channel: channel}, nil
}

// inspect asks the broker for the numbers of consumers and of undelivered messages.
func (q *bareQueue) inspect() (amqp091.Queue, error) {
	return q.channel.QueueDeclarePassive(q.name, true, false, false, false, nil)
}

func (q *bareQueue) close() error {
	_, err := q.channel.QueueDelete(q.name, false, false, false)
	return errors.Join(err, q.conn.Close())
}

// maxUnconfirmed is how many messages publish leaves unconfirmed at once.
const maxUnconfirmed = 500

// publish publishes n messages and returns when each of them is confirmed.
func (q *bareQueue) publish(ctx context.Context, n int) error {
	message := amqp091.Publishing{DeliveryMode: amqp091.Persistent, Body: []byte(baselineEvent)}
	return q.publishAll(ctx, slices.Repeat([]amqp091.Publishing{message}, max(0, n)))
}

func (q *bareQueue) publishAll(ctx context.Context, messages []amqp091.Publishing) error {
	n := len(messages)
	var open []*amqp091.DeferredConfirmation
	for i := 0; i < n || len(open) > 0; {
		if i < n && len(open) < maxUnconfirmed {
			c, err := q.channel.PublishWithDeferredConfirmWithContext(ctx, "", q.name, true, false, messages[i])
			if err != nil {
				return err
			}
			open = append(open, c)
			i++
			continue
		}
		ok, err := open[0].WaitContext(ctx)
		if err != nil {
			return err
		}
		if !ok {
			return errors.New("the broker rejected a message")
		}
		open = open[1:]
	}
	return nil
}

// noWork is the work of a consumer that only acks.
func noWork(int) {}

// consume starts n consumers, each on a connection of its own. For each message, they do the work, ack it
// and report it to acked. After stop, unacked messages are in the queue again.
func (q *bareQueue) consume(n, prefetch int, work func(consumer int)) (acked <-chan struct{}, stop func() error, err error) {
	reports, stopped := make(chan struct{}, 1024), make(chan struct{})
	var conns []*amqp091.Connection
	var consumers sync.WaitGroup
	stop = func() error {
		close(stopped)
		var errs []error
		for _, c := range conns {
			errs = append(errs, c.Close())
		}
		consumers.Wait()
		return errors.Join(errs...)
	}
	for i := range n {
		conn, err := amqp091.Dial(q.url)
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		conns = append(conns, conn)
		messages, err := q.subscribe(conn, prefetch)
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		consumers.Go(func() {
			for m := range messages {
				work(i)
				if m.Ack(false) != nil {
					return // the connection is closed: the caller misses the report
				}
				select {
				case reports <- struct{}{}:
				case <-stopped:
					return
				}
			}
		})
	}
	return reports, stop, nil
}

func (q *bareQueue) subscribe(conn *amqp091.Connection, prefetch int) (<-chan amqp091.Delivery, error) {
	channel, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	if err := channel.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	return channel.Consume(q.name, "", false, false, false, false, nil)
}
