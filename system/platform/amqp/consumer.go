package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/platform/failpoint"
)

const (
	DefaultUnackedGrace = 30 * time.Second
	// stopGrace is how long handlers get to return after their context was
	// cancelled at the end of the drain.
	stopGrace = 5 * time.Second
)

type Delivery struct {
	Body        []byte
	Headers     map[string]any
	MessageID   string
	RoutingKey  string
	Queue       string
	Redelivered bool
	// DeliveryCount is how often the quorum queue had delivered it before.
	DeliveryCount int64

	acker *acker
	leave func() // nil in tests of handlers
}

// acker makes the ack happen at most once: a second basic.ack of a tag closes
// the channel with everything that is unacked on it.
type acker struct {
	once sync.Once
	ack  func() error
	err  error
	done atomic.Bool
}

// NewDelivery joins a delivery and the function that acks it: for tests of
// handlers, and for emails that come without RabbitMQ.
func NewDelivery(d Delivery, ack func() error) *Delivery {
	d.acker = &acker{ack: ack}
	return &d
}

// OnLeavePlace sets what [Delivery.LeavePlace] calls, of a delivery made by [NewDelivery].
func (d *Delivery) OnLeavePlace(leave func()) { d.leave = leave }

// Ack settles the delivery. After the session has ended it does nothing and
// returns [ErrStaleSession]. A second call returns what the first one did. A nil
// error says that the ack was written; if the session is lost in that moment
// the message can still come again.
func (d *Delivery) Ack() error {
	a := d.acker
	a.once.Do(func() {
		a.err = a.ack()
		a.done.Store(true)
	})
	return a.err
}

// LeavePlace lets the consumer start its next handler while this one waits for a slow server. The
// delivery still counts in the prefetch window, and [Consumer.Run] still waits for the handler.
func (d *Delivery) LeavePlace() {
	if d.leave != nil {
		d.leave()
	}
}

// Handler processes one delivery. It must call Ack before it returns, once the message is settled.
// It cannot requeue: a delivery without an ack is delivered again after
// [ConsumerConfig.UnackedGrace], or at once if the consumer is stopping or paused. The end of the session does not cancel ctx, so that an email in
// progress is finished.
type Handler func(ctx context.Context, d *Delivery)

// ConsumerConfig of one queue.
type ConsumerConfig struct {
	Config
	Queue string
	// Consumers is the number of channels, each with a consumer of its own;
	// Prefetch is per consumer: the messages it holds, in progress or waiting.
	Consumers int
	Prefetch  int
	// MaxConsumers limits [Consumer.Resize]. Default: Consumers.
	MaxConsumers int
	// Parallel is the number of handlers of one consumer, default 1. With 8 consumers and prefetch
	// 10, 8 emails are in progress and up to 72 wait (M6-03). A handler of a lost session still
	// counts.
	Parallel int
	// AckWithin is how long acks may be collected before they are written. At most half of Prefetch
	// minus Parallel are collected, and their messages are delivered again after a crash. Default
	// 0: each ack is written at once.
	AckWithin time.Duration
	// UnackedGrace, default 30 s: if a handler returns without Ack, its channel is reopened after
	// this time, so the broker delivers the message again (M6-18, TRAP-M6-11). A channel without
	// deliveries and running handlers is reopened after ten times as long.
	UnackedGrace time.Duration
	Handle       Handler
}

// MaxPrefetch is the largest prefetch-count of basic.qos, which has 16 bits.
const MaxPrefetch = 1<<16 - 1

func (c ConsumerConfig) validate() error {
	switch {
	case c.Queue == "":
		return errors.New("amqp consumer: no queue is configured")
	case c.Consumers < 1:
		return fmt.Errorf("amqp consumer of %s: %d consumers, need at least 1", c.Queue, c.Consumers)
	case c.Prefetch < 1:
		return fmt.Errorf("amqp consumer of %s: prefetch %d, need at least 1 (0 would be without a limit)", c.Queue, c.Prefetch)
	case c.Prefetch > MaxPrefetch:
		return fmt.Errorf("amqp consumer of %s: prefetch %d, the limit is %d", c.Queue, c.Prefetch, MaxPrefetch)
	case c.Parallel < 1 || c.Parallel > c.Prefetch:
		return fmt.Errorf("amqp consumer of %s: %d parallel handlers, need 1 to prefetch %d", c.Queue, c.Parallel, c.Prefetch)
	case c.AckWithin < 0:
		return fmt.Errorf("amqp consumer of %s: acks within %v, must not be negative", c.Queue, c.AckWithin)
	case c.Handle == nil:
		return fmt.Errorf("amqp consumer of %s: no handler", c.Queue)
	}
	return nil
}

// Consumer consumes one queue over one connection that it keeps.
//
// A channel that the broker closes, or a consumer that it cancels, is opened
// again on the same connection, while the other consumers continue. A queue that
// somebody deleted is declared again.
type Consumer struct {
	cfg    ConsumerConfig
	states *states
	intake intake
	setup  *setup

	mu        sync.Mutex
	consuming int // channels that consume now, without the added ones

	wasConnected atomic.Bool // the present connection has reached StateConnected

	size    atomic.Int64    // see Resize
	resized []chan struct{} // wakes each of the consumers that can be added

	maxAdded int          // channels of added consumers: see learnLimit
	quota    channelQuota // of the present connection

	handlers sync.WaitGroup
}

// NewConsumer makes a consumer; Run connects it.
func NewConsumer(cfg ConsumerConfig) *Consumer {
	cfg.Config = cfg.withDefaults()
	cfg.Parallel = cmp.Or(cfg.Parallel, 1)
	cfg.UnackedGrace = cmp.Or(cfg.UnackedGrace, failpoint.Value("amqp.unacked-grace", DefaultUnackedGrace))
	c := &Consumer{cfg: cfg, states: &states{cfg: cfg.Config}, setup: &setup{cfg: cfg.Config}, maxAdded: math.MaxUint16}
	for range cfg.MaxConsumers - cfg.Consumers {
		c.resized = append(c.resized, make(chan struct{}, 1))
	}
	return c
}

// Connected reports whether every consumer of the queue is consuming now, from a node that
// works. It is for readiness.
func (c *Consumer) Connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.consuming == c.cfg.Consumers && !c.states.stalled.Load()
}

// Run consumes until ctx ends, then stops taking deliveries, gives those that
// no handler has seen back to the queue, waits until the handlers have returned
// (their ctx is not cancelled before drain has passed), and closes. It returns
// nil, or an error when the configuration is unusable or handlers did not
// return within 5 s after their ctx was cancelled. A Consumer runs once.
func (c *Consumer) Run(ctx context.Context, drain time.Duration) error {
	if err := c.cfg.validate(); err != nil {
		return err
	}
	d, err := newDialer(c.cfg.Config)
	if err != nil {
		return err
	}
	d.states = c.states
	work, cancelWork := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelWork()
	channels := make([]*channelConsumer, c.cfg.Consumers+len(c.resized))
	for i := range channels {
		channels[i] = &channelConsumer{c: c, n: i, work: work, places: make(chan struct{}, c.cfg.Parallel)}
		if i >= c.cfg.Consumers {
			channels[i].resized = c.resized[i-c.cfg.Consumers]
		}
	}

	var last *Connection
	repeat(ctx, func() { last = c.runSession(ctx, d, channels) })
	// The connection is kept open so that the handlers' acks still count.
	err = c.drain(drain, cancelWork)
	if last != nil {
		for _, ch := range channels {
			ch.session.close(last)
		}
		_ = last.Close() // what was not acked comes again
	}
	return err
}

// runSession connects and consumes until the connection is lost or ctx ends. In
// the latter case it returns the connection, still open.
func (c *Consumer) runSession(ctx context.Context, d *dialer, channels []*channelConsumer) *Connection {
	conn, err := c.open(ctx, d)
	if err != nil {
		if ctx.Err() == nil {
			c.states.set(StateWaiting, err)
		}
		return nil
	}
	sess, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c.quota = c.newQuota(conn)
	c.wasConnected.Store(false)
	var running sync.WaitGroup
	for _, ch := range channels {
		running.Go(func() { ch.serve(sess, conn) })
	}
	var cause error
	select {
	case <-ctx.Done():
	case e := <-conn.closed:
		cause = closeCause("connection", e)
		c.learnLimit(e, len(c.quota))
	}
	cancel(cause)
	running.Wait()
	if cause == nil {
		return conn
	}
	_ = conn.Close()            // the connection is lost already
	if !c.wasConnected.Load() { // otherwise channelDown has reported the loss
		c.states.set(StateWaiting, fmt.Errorf("subscribe to %s: %w", c.cfg.Queue, cause))
	}
	return nil
}

func (c *Consumer) open(ctx context.Context, d *dialer) (*Connection, error) {
	conn, err := d.dial(ctx)
	if err != nil {
		return nil, err
	}
	err = c.setup.run(ctx, conn)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Consumer) drain(limit time.Duration, cancelWork context.CancelFunc) error {
	returned := make(chan struct{})
	go func() {
		c.handlers.Wait()
		close(returned)
	}()
	if waitFor(returned, limit) {
		return nil
	}
	cancelWork()
	if waitFor(returned, stopGrace) {
		return nil
	}
	return fmt.Errorf("amqp consumer of %s: handlers still running %v after their context was cancelled", c.cfg.Queue, stopGrace)
}

func waitFor(done <-chan struct{}, limit time.Duration) bool {
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

// channelUp and channelDown count the channels that consume; the state is
// "connected" while all of them do.
func (c *Consumer) channelUp() {
	c.mu.Lock()
	c.consuming++
	all := c.consuming == c.cfg.Consumers
	c.mu.Unlock()
	if all {
		c.wasConnected.Store(true)
		c.states.set(StateConnected, nil)
	}
}

func (c *Consumer) channelDown(cause error, stopping bool) {
	c.mu.Lock()
	wasAll := c.consuming == c.cfg.Consumers
	c.consuming--
	c.mu.Unlock()
	if wasAll && !stopping {
		c.states.set(StateLost, cause)
	}
}

// channelConsumer is one of the consumers. It outlives connections, and so does
// the limit on its handlers.
type channelConsumer struct {
	resized <-chan struct{} // nil for a consumer that is always needed

	c       *Consumer
	n       int
	work    context.Context // of the handlers
	places  chan struct{}   // one token per running handler
	session *channelSession // the last one; nil before
}

// serve keeps a channel consuming until the connection's context, sess, ends.
func (cc *channelConsumer) serve(sess context.Context, conn *Connection) {
	repeat(sess, func() {
		err := cc.consumeWhileNeeded(sess, conn)
		if sess.Err() != nil || conn.IsClosed() || errors.Is(err, errQuiet) { // a closed connection ends sess next
			return
		}
		cc.c.cfg.Log.Warn("consumer channel closed, opening another", "queue", cc.c.cfg.Queue, "error", err)
		if hasCode(err, amqp091.NotFound) {
			cc.c.setup.again(sess, conn, err)
		}
	})
}

// channelSession is one channel with its consumer. Its delivery tags mean nothing
// on any other channel.
type channelSession struct {
	ch         *amqp091.Channel
	tag        string
	deliveries <-chan amqp091.Delivery
	closed     chan *amqp091.Error
	cancelled  chan string
	working    atomic.Int64  // running handlers
	unacked    chan struct{} // a handler returned without an ack
	acks       *acks
	ended      atomic.Bool

	conn        *Connection
	mode        intakeMode
	modeChanged <-chan struct{}
	requeues    atomic.Bool // it gets no more deliveries, so one without an ack goes back at once
}

var (
	errUnacked = errors.New("a delivery was left unacked")
	// errQuiet: after an election, RabbitMQ can stop to serve a consumer. Its whole prefetch
	// counts as unacked, but no channel has the messages (rabbitmq-server 15473). Another
	// channel gets them; on an idle queue it costs little.
	errQuiet = errors.New("no delivery for a long time")
)

// consume runs one channel session and returns the cause of its end.
func (cc *channelConsumer) consume(sess context.Context, conn *Connection) error {
	s, err := cc.open(conn)
	cc.session = s
	if err != nil {
		s.close(conn)
		return err
	}
	if !cc.added() {
		cc.c.channelUp()
	}
	cause := cc.pumpAcrossPauses(sess, conn)
	s = cc.session
	stopping := sess.Err() != nil && !conn.IsClosed()
	if !cc.added() {
		cc.c.channelDown(cause, stopping || errors.Is(cause, errQuiet))
	}
	if s.ch.IsClosed() {
		s.ended.Store(true)
		return cause
	}
	s.stop(conn)
	if stopping { // running handlers still ack over this channel
		return cause
	}
	cc.c.handlers.Go(func() { s.closeAfterHandlers(conn) })
	return cause
}

func (cc *channelConsumer) open(conn *Connection) (*channelSession, error) {
	s := &channelSession{conn: conn, tag: "c" + strconv.Itoa(cc.n), unacked: make(chan struct{}, 1)}
	s.mode = cc.c.intake.follow(cc.n, s)
	cfg := cc.c.cfg
	if s.mode == takesOne {
		cfg.Prefetch = 1
	}
	err := conn.Within(context.Background(), setupTimeout, func(context.Context) (err error) {
		if s.ch, err = conn.Channel(); err != nil {
			return fmt.Errorf("open channel: %w", err)
		}
		s.acks = newAcks(cfg, s.ch.Ack)
		s.closed = s.ch.NotifyClose(make(chan *amqp091.Error, 1))
		s.cancelled = s.ch.NotifyCancel(make(chan string, 1))
		if s.mode == takesNone {
			return nil
		}
		if err = s.ch.Qos(cfg.Prefetch, 0, false); err != nil {
			return fmt.Errorf("prefetch %d: %w", cfg.Prefetch, err)
		}
		if s.deliveries, err = s.ch.Consume(cfg.Queue, s.tag, false, false, false, false, nil); err != nil {
			return fmt.Errorf("consume %s: %w", cfg.Queue, err)
		}
		return nil
	})
	if err != nil {
		cc.c.intake.unsubscribed(s)
	}
	return s, err
}

// pump passes deliveries to handlers until s or sess ends. It takes a delivery only when a handler
// can start, so the others stay in the prefetch buffer and can be requeued.
func (cc *channelConsumer) pump(sess context.Context, s *channelSession) error {
	var grace <-chan time.Time
	deliveries, held := s.deliveries, false
	defer func() {
		if held {
			<-cc.places
		}
	}()
	for {
		var place chan<- struct{}
		var next <-chan amqp091.Delivery
		var quiet <-chan time.Time
		if held {
			next, quiet = deliveries, time.After(10*cc.c.cfg.UnackedGrace)
		} else {
			place = cc.places
		}
		select {
		case place <- struct{}{}:
			held = true
		case d, ok := <-next:
			if !ok { // the reason follows over closed or cancelled
				deliveries = nil
				continue
			}
			if s.mode == takesOne {
				cc.c.intake.tookOne()
				if err := cc.pause(s); err != nil {
					return err
				}
			}
			held = false
			cc.start(sess, s, d)
		case <-sess.Done():
			return context.Cause(sess)
		case err := <-s.closed:
			return closeCause("channel", err)
		case <-s.cancelled:
			return errors.New("consumer cancelled by the broker")
		case <-cc.resized:
			if !cc.needed() {
				return errRemoved
			}
		case <-s.modeChanged:
			if err := cc.followMode(s); err != nil {
				return err
			}
		case <-s.unacked:
			if grace == nil {
				grace = time.After(cc.c.cfg.UnackedGrace)
			}
		case <-grace:
			return errUnacked
		case <-quiet:
			if s.working.Load() == 0 { // running handlers can hold the whole prefetch while a mail server is slow
				return errQuiet
			}
		}
	}
}

// start runs the handler in the place that pump has taken.
func (cc *channelConsumer) start(sess context.Context, s *channelSession, in amqp091.Delivery) {
	d := NewDelivery(Delivery{
		Body:          in.Body,
		Headers:       in.Headers,
		MessageID:     in.MessageId,
		RoutingKey:    in.RoutingKey,
		Queue:         cc.c.cfg.Queue,
		Redelivered:   in.Redelivered,
		DeliveryCount: deliveryCount(in.Headers),
	}, func() error { return s.ack(in.DeliveryTag) })
	d.leave = sync.OnceFunc(func() { <-cc.places })
	s.working.Add(1)
	cc.c.handlers.Go(func() {
		defer d.leave()
		defer s.working.Add(-1)
		cc.c.cfg.Handle(cc.work, d)
		if d.acker.done.Load() || s.ended.Load() {
			return
		}
		if sess.Err() != nil || s.requeues.Load() { // other processes must not wait for the other handlers
			_ = s.ch.Nack(in.DeliveryTag, false, true) // without the channel, the broker requeues by itself
			return
		}
		cc.c.cfg.Log.Warn("handler returned without an ack", "queue", d.Queue, "message_id", d.MessageID)
		select {
		case s.unacked <- struct{}{}:
		default:
		}
	})
}

func (s *channelSession) ack(tag uint64) error {
	if s.ended.Load() {
		return ErrStaleSession
	}
	return s.acks.add(tag)
}

// stop cancels the consumer and requeues the deliveries that no handler has seen. Otherwise they
// would wait until the last handler returns.
func (s *channelSession) stop(conn *Connection) {
	s.requeues.Store(true)
	if s.deliveries == nil { // it was opened during a pause
		return
	}
	_ = conn.Within(context.Background(), closeTimeout, func(context.Context) error {
		if err := s.ch.Cancel(s.tag, false); err != nil {
			return err
		}
		for d := range s.deliveries {
			if err := s.ch.Nack(d.DeliveryTag, false, true); err != nil {
				return err
			}
		}
		return nil
	}) // an error means that the connection is gone, and the broker requeues by itself
}

// close ends the session; the broker requeues what is unacked on it.
func (s *channelSession) close(conn *Connection) {
	if s == nil || s.ended.Swap(true) || s.ch == nil {
		return
	}
	_ = conn.Within(context.Background(), closeTimeout, func(context.Context) error { return errors.Join(s.acks.flush(), s.ch.Close()) })
}

// deliveryCount reads the quorum queue's own count. RabbitMQ sends 0 on a first
// delivery up to 3.11, and no header from 3.12 on.
func deliveryCount(h amqp091.Table) int64 {
	switch n := h["x-delivery-count"].(type) {
	case int64:
		return n
	case int32:
		return int64(n)
	default:
		return 0
	}
}
