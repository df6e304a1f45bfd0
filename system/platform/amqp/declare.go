package amqp

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// Declarer is what topology needs of a channel.
type Declarer interface {
	ExchangeDeclare(name, kind string, durable, autoDelete, internal, noWait bool, args amqp091.Table) error
	QueueDeclare(name string, durable, autoDelete, exclusive, noWait bool, args amqp091.Table) (amqp091.Queue, error)
	QueueBind(name, key, exchange string, noWait bool, args amqp091.Table) error
}

var _ Declarer = (*amqp091.Channel)(nil)

// redeclareEvery is the minimum time between two declarations over one connection, so that an
// unroutable message causes no busy loop.
const redeclareEvery = time.Second

// setup runs Setup on the sessions of one publisher or consumer: when they begin, and
// again when the broker reports that a queue, an exchange or a binding is missing.
type setup struct {
	cfg Config

	mu   sync.Mutex
	last time.Time
}

// run calls Setup over a channel of its own.
func (s *setup) run(ctx context.Context, conn *Connection) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.cfg.ProbeQueue; q != "" {
		// Before the first probe: RabbitMQ ends a connection that subscribes to a queue which another is declaring.
		err := conn.Within(ctx, setupTimeout, func(context.Context) error { return conn.declareProbe(q) })
		if err != nil && !refusedByNode(err) { // the first probe logs a refusal
			return fmt.Errorf("declare queue %s: %w", q, err)
		}
	}
	return s.runLocked(ctx, conn)
}

// again calls Setup, unless another caller did so within [redeclareEvery].
func (s *setup) again(ctx context.Context, conn *Connection, missing error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.last) < redeclareEvery {
		return
	}
	err := s.runLocked(ctx, conn)
	s.cfg.Log.Warn("a queue or binding was missing in RabbitMQ, declared all of them again", "missing", missing, "error", err)
}

func (s *setup) runLocked(ctx context.Context, conn *Connection) error {
	if s.cfg.Setup == nil {
		return nil
	}
	err := conn.Within(ctx, setupTimeout, func(ctx context.Context) error {
		d := &tolerant{conn: conn, conflict: func(err error) { s.conflict(ctx, err) }}
		if err := s.cfg.Setup(ctx, d); err != nil {
			return fmt.Errorf("setup: %w", err)
		}
		return d.close()
	})
	s.last = time.Now()
	if err == nil {
		conn.answered() // a probe from before an outage may wait much longer
	}
	return err
}

func (s *setup) conflict(ctx context.Context, err error) {
	s.cfg.Log.Error("a queue or exchange in RabbitMQ has other arguments than this version declares, using it as it is; "+
		"to renew it, delete it when it is empty: it is declared again within seconds", "error", err)
	if s.cfg.OnConflict != nil {
		s.cfg.OnConflict(ctx, err)
	}
}

// tolerant is a Declarer that reports a queue or exchange with other arguments, and
// continues with the next. Emails flow through such a queue, and none would while the
// service refuses to start. The broker closes the channel for it, so each one gets
// another.
type tolerant struct {
	conn     *Connection
	ch       *amqp091.Channel
	conflict func(error)
}

func (d *tolerant) do(declare func(ch *amqp091.Channel) error) error {
	if d.ch == nil || d.ch.IsClosed() {
		ch, err := d.conn.Channel()
		if err != nil {
			return fmt.Errorf("open channel: %w", err)
		}
		d.ch = ch
	}
	err := declare(d.ch)
	if hasCode(err, amqp091.PreconditionFailed) {
		d.conflict(err)
		return nil
	}
	return err
}

func (d *tolerant) close() error {
	if d.ch == nil || d.ch.IsClosed() {
		return nil
	}
	return d.ch.Close()
}

func (d *tolerant) ExchangeDeclare(name, kind string, durable, autoDelete, internal, noWait bool, args amqp091.Table) error {
	return d.do(func(ch *amqp091.Channel) error {
		return ch.ExchangeDeclare(name, kind, durable, autoDelete, internal, noWait, args)
	})
}

func (d *tolerant) QueueDeclare(name string, durable, autoDelete, exclusive, noWait bool, args amqp091.Table) (q amqp091.Queue, err error) {
	err = d.do(func(ch *amqp091.Channel) (err error) {
		q, err = ch.QueueDeclare(name, durable, autoDelete, exclusive, noWait, args)
		return err
	})
	return q, err
}

func (d *tolerant) QueueBind(name, key, exchange string, noWait bool, args amqp091.Table) error {
	return d.do(func(ch *amqp091.Channel) error { return ch.QueueBind(name, key, exchange, noWait, args) })
}

func hasCode(err error, code int) bool {
	e, ok := errors.AsType[*amqp091.Error](err)
	return ok && e.Code == code
}
