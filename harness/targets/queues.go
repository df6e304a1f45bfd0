package targets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/internal/sleep"
)

const (
	// drainPoll is how often a queue is looked at whose messages somebody holds.
	drainPoll = 20 * time.Millisecond
	// deadLetterTime is how long notifyd may take to read its dead letters. They are all unacked meanwhile.
	deadLetterTime = 10 * time.Millisecond // for each
	// quorumTick is how often quorum queues refresh the figures that the
	// broker's tool lists (rabbit.quorum_tick_interval).
	quorumTick = 5 * time.Second
)

// Queues reads and disturbs the queues of the pipeline in RabbitMQ.
type Queues struct {
	Vhost string

	broker      infra.RabbitMQ
	retryDelays []time.Duration
	malformed   atomic.Int64
}

// channel opens a channel on the first node that answers.
func (q *Queues) channel() (*amqp091.Connection, *amqp091.Channel, error) {
	var errs []error
	for _, url := range q.broker.URLs(q.Vhost) {
		conn, ch, err := rabbitmq.Open(context.Background(), url)
		if err == nil {
			return conn, ch, nil
		}
		errs = append(errs, err)
	}
	return nil, nil, fmt.Errorf("no RabbitMQ node responds: %w", errors.Join(errs...))
}

// idleQueues reads the queues' figures, which a quorum queue refreshes only every quorumTick.
// Unless they show an idle system, it reads again until they must be newer than this call.
func (q *Queues) idleQueues(ctx context.Context) ([]evidence.QueueState, error) {
	for begin := time.Now(); ; {
		asked := time.Since(begin)
		qs, err := q.queues(ctx)
		if err != nil || asked > 2*quorumTick+time.Duration(countDeadLetters(qs))*deadLetterTime || q.showIdle(qs) {
			return qs, err
		}
		if !sleep.For(ctx, quorumTick/10) {
			return qs, nil
		}
	}
}

// showIdle reports whether the dead-letter queue's figures match its live count, and all other
// queues are empty.
func (q *Queues) showIdle(qs []evidence.QueueState) bool {
	dead, err := q.countDLQ()
	for _, queue := range qs {
		want := 0
		if queue.Name == queueDLQ {
			want = dead
		}
		if err != nil || queue.Messages != want || queue.Ready != want || queue.Unacked != 0 {
			return false
		}
	}
	return true
}

// countDLQ asks the queue itself how many messages wait in it.
func (q *Queues) countDLQ() (int, error) {
	conn, ch, err := q.channel()
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }() // only asked
	queue, err := ch.QueueDeclarePassive(queueDLQ, true, false, false, false, nil)
	return queue.Messages, err
}

func (q *Queues) queues(ctx context.Context) ([]evidence.QueueState, error) {
	qs, err := q.broker.Queues(ctx, q.Vhost)
	if err != nil {
		return nil, fmt.Errorf("queues: %w", err)
	}
	out := make([]evidence.QueueState, len(qs))
	for i, queue := range qs {
		out[i] = evidence.QueueState{
			Name: queue.Name, Type: queue.Type, Leader: queue.Leader, Members: len(queue.Members), Online: len(queue.Online),
			Messages: queue.Messages, Ready: queue.Ready, Unacked: queue.Unacked,
			DeadLettering: &evidence.DeadLettering{Exchange: queue.DeadLetterExchange, Strategy: queue.DeadLetterStrategy, Overflow: queue.Overflow},
		}
	}
	return out, nil
}

// countDeadLetters returns the length of the dead-letter queue.
func countDeadLetters(qs []evidence.QueueState) int {
	for _, queue := range qs {
		if queue.Name == queueDLQ {
			return queue.Messages
		}
	}
	return 0
}

// readDLQ reads every dead letter, and leaves it in the queue.
// It waits for want of them, because the mail service may hold some for a moment.
func (q *Queues) readDLQ(ctx context.Context, want int) ([]evidence.DeadLetter, error) {
	conn, ch, err := q.channel()
	if err != nil {
		return nil, fmt.Errorf("dead-letter queue: %w", err)
	}
	defer func() { _ = conn.Close() }() // which gives the messages back
	out := []evidence.DeadLetter{}
	for deadline := time.Now().Add(quorumTick + time.Duration(want)*deadLetterTime); ctx.Err() == nil; {
		d, ok, err := ch.Get(queueDLQ, false)
		if err != nil {
			return out, fmt.Errorf("dead-letter queue: %w", err)
		}
		if !ok && len(out) < want && time.Now().Before(deadline) {
			time.Sleep(drainPoll) // no event tells that a message was given back
			continue
		}
		if !ok {
			return out, nil
		}
		out = append(out, decodeDeadLetter(d))
	}
	return out, fmt.Errorf("dead-letter queue: %w", ctx.Err())
}

// decodeDeadLetter returns a dead letter without a key for a malformed message.
func decodeDeadLetter(d amqp091.Delivery) evidence.DeadLetter {
	reason, _ := d.Headers[headerReason].(string)
	if reason == "" { // dead-lettered by the broker itself
		reason, _ = d.Headers["x-first-death-reason"].(string)
	}
	var m wakeUpMessage
	if err := json.Unmarshal(d.Body, &m); err != nil {
		return evidence.DeadLetter{Reason: strings.TrimSpace(reason + " (message body: " + err.Error() + ")")}
	}
	if m.NotificationID == "" {
		return evidence.DeadLetter{Reason: strings.TrimSpace(reason + " (message body: notificationId is empty)")}
	}
	return evidence.DeadLetter{Key: m.DedupeKey, Reason: reason}
}

// PurgeRetryQueues empties the tickets' retry queues, as somebody who purges the
// wrong queue does, and returns how many wake-up messages were lost.
func (q *Queues) PurgeRetryQueues(context.Context) (int, error) {
	conn, ch, err := q.channel()
	if err != nil {
		return 0, fmt.Errorf("purge retry queues: %w", err)
	}
	defer func() { _ = conn.Close() }() // each purge was answered
	lost := 0
	for _, d := range q.retryDelays {
		n, err := ch.QueuePurge(retryQueue("ticket", d), false)
		if err != nil {
			return lost, fmt.Errorf("purge retry queues: %w", err)
		}
		lost += n
	}
	return lost, nil
}

// PublishMalformed publishes a message that no service writes, to one queue after the other: the lanes,
// their retry queues, the dead-letter queue. Each must end as a dead letter.
func (q *Queues) PublishMalformed(ctx context.Context, m amqp091.Publishing) error {
	type address struct{ exchange, key string }
	var all []address
	for _, lane := range []string{"ticket", "marketing"} {
		key := emailRoutingKey(lane)
		all = append(all, address{exchangeMain, key}, address{exchangeDLQ, key})
		for _, d := range q.retryDelays {
			all = append(all, address{retryExchange(lane, d), key})
		}
	}
	conn, ch, err := q.channel()
	if err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	defer func() { _ = conn.Close() }() // the message was confirmed
	if err := ch.Confirm(false); err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	to := all[int(q.malformed.Add(1))%len(all)]
	confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, to.exchange, to.key, false, false, m)
	if err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	if ok, err := confirm.WaitContext(ctx); err != nil || !ok {
		return fmt.Errorf("publish a malformed message: confirmed %t: %w", ok, err)
	}
	return nil
}

// Depths makes a gauge of the run's main queues. It is for one goroutine.
func (q *Queues) Depths() *Depths { return &Depths{queues: q} }

// Malformed is how many messages [Queues.PublishMalformed] has published.
func (q *Queues) Malformed() int { return int(q.malformed.Load()) }
