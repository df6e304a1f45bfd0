package amqp

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"mailproof/system/contract"
)

const (
	// window limits the unconfirmed messages of one session. A message
	// leaves the window only after the returns that came before its confirm
	// have been read, and the buffer for returns is as large as the window: it
	// is never full. (amqp091-go drops a return that finds the buffer full for
	// 5 s, and a dropped return would be read as "routed".)
	window = 4096
	// chunk is how many messages one caller writes before others get a turn.
	chunk = 256
)

// Message is one message to publish.
type Message struct {
	Exchange   string
	RoutingKey string
	ID         string // AMQP message-id, for people and for logs
	Headers    map[string]any
	Body       []byte // JSON

	mayBeDropped bool // it is not mandatory: see [Publisher.ProbeAlarm]
}

// Publisher publishes with confirms over one connection, and reconnects.
//
// A confirm timeout ends only the caller's wait. The session continues, because a queue without a
// majority does not affect other queues, and a new session would make the outcome of every
// unconfirmed publish unknown. The session is replaced only when a destination has confirmed
// nothing for some minutes, when abandoned publishes fill half of its window, or when its node is
// cut off ([Config.ProbeQueue]).
type Publisher struct {
	cfg    Config
	states *states
	setup  *setup
	queues queueFailures
	// skipSetup holds for the next session only. Only Run uses it.
	skipSetup bool

	mu      sync.Mutex
	current *pubSession
	changed chan struct{} // closed when current or stopped changes
	stopped bool
}

// NewPublisher makes a publisher; Run connects it.
func NewPublisher(cfg Config) *Publisher {
	cfg = cfg.withDefaults()
	return &Publisher{cfg: cfg, states: &states{cfg: cfg}, setup: &setup{cfg: cfg}, changed: make(chan struct{})}
}

// Run keeps the publisher connected until ctx ends, and returns nil then. An
// error means that the configuration is unusable. What is still unconfirmed
// when ctx ends becomes ErrUnconfirmed: end the callers of Publish first.
// A publisher that has been stopped stays stopped.
func (p *Publisher) Run(ctx context.Context) error {
	defer p.stop()
	d, err := newDialer(p.cfg)
	if err != nil {
		return err
	}
	d.states = p.states
	repeat(ctx, func() { p.runSession(ctx, d) })
	return nil
}

// RunBriefly is Run for a command that publishes a few messages and ends. Its first session starts
// without [Config.Setup], which takes three calls for each queue. Setup still runs if something is
// missing: the broker then returns the message or ends the session, and the caller repeats it.
func (p *Publisher) RunBriefly(ctx context.Context) error {
	p.skipSetup = true
	return p.Run(ctx)
}

// Connected reports whether a session is open and its node works, for readiness.
func (p *Publisher) Connected() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current != nil && !p.states.stalled.Load()
}

func (p *Publisher) runSession(ctx context.Context, d *dialer) {
	s, err := p.open(ctx, d)
	if err != nil {
		if ctx.Err() == nil {
			p.states.set(StateWaiting, err)
		}
		return
	}
	p.setCurrent(s)
	p.states.set(StateConnected, nil)
	cause := s.watch(ctx, p.states, p.setup)
	p.setCurrent(nil)
	s.end(cause)
	if ctx.Err() == nil {
		p.states.set(StateLost, cause)
	}
}

func (p *Publisher) open(ctx context.Context, d *dialer) (*pubSession, error) {
	conn, err := d.dial(ctx)
	if err != nil {
		return nil, err
	}
	s := newPubSession(conn, p.cfg, &p.queues)
	if !p.skipSetup {
		err = p.setup.run(ctx, conn)
	}
	if p.skipSetup = false; err == nil {
		err = conn.Within(ctx, setupTimeout, func(context.Context) error { return s.prepare() })
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return s, nil
}

func (p *Publisher) setCurrent(s *pubSession) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = s
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *Publisher) stop() {
	p.mu.Lock()
	p.stopped = true
	p.mu.Unlock()
	p.setCurrent(nil)
}

var errStopped = errors.New("the publisher has been stopped")

// session waits for a session that can be written to.
func (p *Publisher) session(ctx context.Context) (*pubSession, error) {
	for {
		p.mu.Lock()
		s, stopped, changed := p.current, p.stopped, p.changed
		p.mu.Unlock()
		if stopped {
			return nil, errStopped
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if s != nil && !s.ended() {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-changed:
		}
	}
}

// Publish sends all messages pipelined, mandatory and persistent, and waits for
// every confirm. The i-th error is nil when message i was confirmed and routed,
// else one of ErrUnconfirmed, ErrUnroutable, ErrRefused, ErrNotSent. While no
// broker can be reached, or its alarm blocks publishers, it waits until ctx
// ends. A message that was written is never written a second time; messages
// that a lost session left unwritten go out over the next one. After an
// ErrUnroutable the topology is declared again: repeat the message.
//
// It may be called from several goroutines; the messages of one call keep their
// order.
func (p *Publisher) Publish(ctx context.Context, msgs []Message) []error {
	errs := make([]error, len(msgs))
	for next := 0; next < len(msgs); {
		s, err := p.session(ctx)
		if err != nil {
			for ; next < len(msgs); next++ {
				errs[next] = fmt.Errorf("%w: %w", ErrNotSent, err)
			}
			break
		}
		next += s.publish(ctx, msgs[next:], errs[next:])
	}
	return errs
}

// ProbeAlarm publishes a message that no queue takes, and returns nil once the broker has confirmed it. RabbitMQ tells
// a connection of an alarm only when it publishes, so during an alarm this leads to [StateBlocked].
func (p *Publisher) ProbeAlarm(ctx context.Context) error {
	// The broker stops reading after a message's header, so a message without a body would pass.
	probe := Message{Exchange: contract.Exchange, RoutingKey: "notify.probe.alarm", ID: "alarm-probe", Body: []byte("{}"), mayBeDropped: true}
	return p.Publish(ctx, []Message{probe})[0]
}
