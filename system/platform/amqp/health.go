package amqp

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/system/contract"
)

const (
	// brokenAfter is how long a queue must fail before it counts as broken. An election takes less.
	brokenAfter = 10 * time.Second
	// refusalGap is the longest pause between two refusals of one series. It covers a caller's backoff and a new session.
	refusalGap = 10 * time.Second
	// blockedAfter is how long an alarm of the broker must block a publisher before that counts as unhealthy.
	blockedAfter = 30 * time.Second
)

var errNotConnected = errors.New("not connected to RabbitMQ")

// Health returns nil if messages can be published, for readiness. Otherwise it names the cause: a queue that does not
// take its messages, a missing session, or a lasting alarm of the broker.
func (p *Publisher) Health() error {
	last := p.states.latest.Load()
	if !p.Connected() {
		if broken := p.queues.broken(); broken != nil {
			return broken // the publisher gives up its session for such a queue
		}
		return last.explain(errNotConnected)
	}
	if last != nil && last.state == StateBlocked {
		if time.Since(last.at) < blockedAfter {
			return nil
		}
		return last.explain(errors.New("a memory or disk alarm of RabbitMQ blocks publishers"))
	}
	return p.queues.broken()
}

// WaitsForQueue reports whether the publisher has reached the broker, and lacks a session only because of a broken queue.
func (p *Publisher) WaitsForQueue() bool {
	last := p.states.latest.Load()
	return last != nil && isBrokenQueue(last.cause)
}

func isBrokenQueue(err error) bool {
	_, is := errors.AsType[brokenQueueError](err)
	return is
}

// QueueHealth returns an error if a queue keeps refusing this publisher's messages, or does not confirm them.
func (p *Publisher) QueueHealth(queue string) error { return p.queues.health(queue) }

// Health returns nil if the consumer is [Consumer.Connected]. Otherwise it names the queue, and the cause if one is known.
func (c *Consumer) Health() error {
	if c.Connected() {
		return nil
	}
	last := c.states.latest.Load()
	if last != nil && isBrokenQueue(last.cause) {
		return last.cause // it may be another queue than the consumer's own
	}
	return last.explain(fmt.Errorf("consumers are gone from queue %s", c.cfg.Queue))
}

// change is a change of [State].
type change struct {
	state State
	cause error // may be nil
	at    time.Time
}

// explain adds the cause to err. c may be nil.
func (c *change) explain(err error) error {
	if c == nil || c.cause == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, c.cause)
}

// queueFailures remembers, across the sessions of a publisher, which queues do not take messages.
type queueFailures struct {
	mu      sync.Mutex
	byQueue map[string]queueFailure
}

// queueFailure is a series of failed publishes to one queue.
type queueFailure struct {
	began, last time.Time
	// forgetAt ends the series without a success, because nobody may publish to the queue again.
	forgetAt time.Time
	refuses  bool // otherwise it does not confirm
}

// refused notes a nack or a return.
func (q *queueFailures) refused(queue string) {
	now := time.Now()
	q.add(queue, queueFailure{began: now, last: now, forgetAt: now.Add(refusalGap), refuses: true})
}

// unconfirmed notes that a caller has waited in vain. Its next try can take as long as timeout.
func (q *queueFailures) unconfirmed(queue string, waited, timeout time.Duration) {
	now := time.Now()
	q.add(queue, queueFailure{began: now.Add(-waited), last: now, forgetAt: now.Add(timeout + refusalGap)})
}

func (q *queueFailures) add(queue string, f queueFailure) {
	if queue == "" {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if earlier, known := q.byQueue[queue]; known && f.last.Before(earlier.forgetAt) && earlier.began.Before(f.began) {
		f.began = earlier.began
	}
	if q.byQueue == nil {
		q.byQueue = map[string]queueFailure{}
	}
	q.byQueue[queue] = f
}

// confirmed ends a series of missing confirms. It does not end one of refusals, because a full queue takes some messages.
func (q *queueFailures) confirmed(to destination) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.byQueue) == 0 {
		return
	}
	queue := to.queue()
	f := q.byQueue[queue]
	if !f.refuses || time.Now().After(f.forgetAt) {
		delete(q.byQueue, queue)
	}
}

func (q *queueFailures) health(queue string) error {
	q.mu.Lock()
	f := q.byQueue[queue]
	q.mu.Unlock()
	if time.Now().After(f.forgetAt) || f.last.Sub(f.began) < brokenAfter {
		return nil
	}
	lasts := time.Since(f.began).Round(time.Second)
	if f.refuses {
		return fmt.Errorf("queue %s has refused messages for %s", queue, lasts)
	}
	return fmt.Errorf("queue %s has confirmed no message for %s", queue, lasts)
}

// broken returns an error that names each broken queue, or nil.
func (q *queueFailures) broken() error {
	q.mu.Lock()
	queues := slices.Sorted(maps.Keys(q.byQueue))
	q.mu.Unlock()
	var reasons []string
	for _, queue := range queues {
		if err := q.health(queue); err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}

// queue returns the queue to which [Topology] routes a message, or "".
func (d destination) queue() string {
	switch d.exchange {
	case "":
		return d.key
	case contract.ExchangeDLQ:
		return contract.QueueDLQ
	case contract.Exchange:
		return mainQueueOf(d.key)
	}
	laneAndDelay, isRetry := strings.CutPrefix(d.exchange, "notify.retry.")
	if !isRetry {
		return ""
	}
	return "q.notify.retry." + strings.TrimPrefix(laneAndDelay, contract.TicketConfirmation.Lane()+".")
}

func mainQueueOf(key string) string {
	if strings.HasPrefix(key, "notify.campaign.") {
		return contract.QueueChunks
	}
	for _, t := range contract.MailTypes() {
		if strings.HasPrefix(key, "notify."+t.Lane()+".") {
			return t.Queue()
		}
	}
	return ""
}
