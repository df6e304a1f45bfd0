package amqp

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
)

func TestEachDestinationHasItsQueue(t *testing.T) {
	t.Parallel()
	for _, lane := range contract.MailTypes() {
		key := contract.RoutingKey(lane)
		require.Equal(t, lane.Queue(), destination{contract.Exchange, key}.queue())
		require.Equal(t, contract.QueueDLQ, destination{contract.ExchangeDLQ, key}.queue())
		require.Equal(t, contract.RetryQueue(lane, time.Minute), destination{contract.RetryExchange(lane, time.Minute), key}.queue())
	}
	require.Equal(t, contract.QueueChunks, destination{contract.Exchange, "notify.campaign.email"}.queue())
	require.Empty(t, destination{contract.Exchange, "notify.probe.alarm"}.queue())
}

// connectedPublisher has a session without a broker.
func connectedPublisher() (*Publisher, *pubSession) {
	p := NewPublisher(Config{})
	s := newPubSession(&Connection{}, p.cfg, &p.queues)
	p.setCurrent(s)
	p.states.set(StateConnected, nil)
	return p, s
}

var tickets = destination{contract.Exchange, contract.RoutingKey(contract.TicketConfirmation)}

func awaitNoConfirm(t *testing.T, s *pubSession) {
	t.Helper()
	lost := inflight{to: tickets, confirm: new(amqp091.DeferredConfirmation), until: time.Now().Add(s.timeout)}
	require.ErrorIs(t, s.settle(t.Context(), lost, time.NewTimer(time.Hour)), ErrUnconfirmed)
}

func TestHealthNamesAQueueThatConfirmsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := connectedPublisher()
		awaitNoConfirm(t, s)
		require.ErrorContains(t, p.Health(), contract.QueueTicket)
		require.Error(t, p.QueueHealth(contract.QueueTicket))
		require.NoError(t, p.QueueHealth(contract.QueueMarketing))

		s.taken(destination{contract.Exchange, contract.RoutingKey(contract.Urgent)})
		p.setCurrent(nil)
		time.Sleep(s.timeout)
		require.ErrorContains(t, p.Health(), contract.QueueTicket, "without a session, and until the next try can have failed")
		p.setCurrent(s)
		s.taken(tickets)
		require.NoError(t, p.Health())

		awaitNoConfirm(t, s)
		time.Sleep(time.Minute)
		require.NoError(t, p.Health(), "nobody publishes to it any more")
	})
}

func TestHealthBlamesNoQueueWhoseMessagesWaitBehindThoseOfAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := connectedPublisher()
		awaitNoConfirm(t, s)
		loseOffer := func(meanwhile func()) {
			to := destination{contract.Exchange, contract.RoutingKey(contract.Marketing)}
			offer := inflight{to: to, confirm: new(amqp091.DeferredConfirmation), until: time.Now().Add(s.timeout)}
			time.Sleep(time.Second)
			meanwhile()
			require.ErrorIs(t, s.settle(t.Context(), offer, time.NewTimer(time.Hour)), ErrUnconfirmed)
		}
		for range 3 {
			loseOffer(func() {})
			require.Error(t, p.QueueHealth(contract.QueueTicket))
			require.NoError(t, p.QueueHealth(contract.QueueMarketing))
		}
		loseOffer(func() { s.noteConfirm(inflight{until: time.Now().Add(s.timeout)}) })
		require.Error(t, p.QueueHealth(contract.QueueMarketing), "a later message got through")
	})
}

func TestOnlyLastingRefusalsAreUnhealthy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := connectedPublisher()
		for range 5 {
			p.queues.refused(contract.QueueTicket)
			s.taken(tickets) // a full queue takes some
			require.NoError(t, p.Health())
			time.Sleep(2 * time.Second)
		}
		p.queues.refused(contract.QueueTicket)
		require.ErrorContains(t, p.Health(), contract.QueueTicket)

		time.Sleep(11 * time.Second)
		require.NoError(t, p.Health())
		p.queues.refused(contract.QueueTicket)
		require.NoError(t, p.Health(), "a new series")
	})
}

func TestHealthBlamesNoQueueForAnAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := connectedPublisher()
		s.setBlocked(amqp091.Blocking{Active: true, Reason: "low on disk"}, p.states)
		require.NoError(t, p.Health(), "a short alarm")
		awaitNoConfirm(t, s)
		require.ErrorContains(t, p.Health(), "low on disk")
		require.NoError(t, p.QueueHealth(contract.QueueTicket))
		s.setBlocked(amqp091.Blocking{}, p.states)
		require.NoError(t, p.Health())
	})
}

func TestHealthSaysWhyThereIsNoSession(t *testing.T) {
	t.Parallel()
	p := NewPublisher(Config{})
	require.ErrorIs(t, p.Health(), errNotConnected)
	cause := errors.New("declare queue q.notify.retry.10s: INTERNAL_ERROR")
	p.states.set(StateWaiting, cause)
	require.ErrorIs(t, p.Health(), cause)

	c := NewConsumer(ConsumerConfig{Queue: contract.QueueTicket, Consumers: 1})
	require.ErrorContains(t, c.Health(), contract.QueueTicket)
}

func TestHealthNamesAFullQueue(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(amqp091.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	p, _ := startPublisher(t, Config{URLs: []string{b.url}})
	testwait.Until(t, func() bool {
		p.Publish(t.Context(), []Message{{RoutingKey: q, Body: []byte("{}")}})
		p.queues.mu.Lock()
		defer p.queues.mu.Unlock()
		return p.queues.byQueue[q].refuses
	}, "the queue refuses a message")
	p.queues.unconfirmed(q, time.Minute, time.Hour) // so that the series has lasted
	require.ErrorContains(t, p.Health(), q)
}

// refusingQueue fails the declaration of one queue.
type refusingQueue struct {
	name string
	code int
}

func (refusingQueue) ExchangeDeclare(string, string, bool, bool, bool, bool, amqp091.Table) error {
	return nil
}
func (refusingQueue) QueueBind(string, string, string, bool, amqp091.Table) error { return nil }

func (r refusingQueue) QueueDeclare(name string, _, _, _, _ bool, _ amqp091.Table) (amqp091.Queue, error) {
	if name == r.name {
		return amqp091.Queue{}, &amqp091.Error{Code: r.code}
	}
	return amqp091.Queue{}, nil
}

func TestABrokenQueueIsToldFromAMissingRight(t *testing.T) {
	t.Parallel()
	retries := contract.RetryQueue(contract.Marketing, time.Minute)
	declare := func(code int) error {
		return Topology{MarketingDelays: []time.Duration{time.Minute}}.Declare(t.Context(), refusingQueue{name: retries, code: code})
	}
	p := NewPublisher(Config{})
	require.False(t, p.WaitsForQueue())
	p.states.set(StateWaiting, declare(amqp091.AccessRefused))
	require.False(t, p.WaitsForQueue())
	p.states.set(StateWaiting, declare(amqp091.InternalError))
	require.True(t, p.WaitsForQueue())

	c := NewConsumer(ConsumerConfig{Queue: contract.QueueMarketing, Consumers: 1})
	c.states.set(StateWaiting, declare(amqp091.InternalError))
	require.ErrorContains(t, c.Health(), retries)
	require.NotContains(t, c.Health().Error(), contract.QueueMarketing)
}
