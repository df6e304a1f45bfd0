// Package amqp is the session layer of the system over amqp091-go: it
// reconnects by itself, and it makes two mistakes impossible that the client
// library's own recovery allows.
//
//   - A delivery belongs to the session that brought it. An Ack of a delivery
//     from a session that has ended goes nowhere ([ErrStaleSession]); it can
//     never hit another message that got the same tag.
//   - A publish whose confirm did not come is unknown ([ErrUnconfirmed]), never
//     reported as refused: the broker may have stored it.
//
// Publishing is confirmed, mandatory and persistent (M6-08). Consuming is with
// manual acks; nothing is requeued because of an error (M6-15, M6-18).
//
// A session is: dial one of the URLs → channel → confirm mode or prefetch →
// Setup → use it until the connection or the channel closes. Each session has
// channel objects of its own, so a tag of one session means nothing in another.
// amqp091-go's Recovery is never switched on.
package amqp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

var (
	// ErrUnconfirmed: no confirm came (connection lost, timeout). The message
	// may or may not be in a queue.
	ErrUnconfirmed = errors.New("publish not confirmed: the broker may have stored the message")
	// ErrUnroutable: the broker returned the message, no queue is bound.
	ErrUnroutable = errors.New("publish returned: no queue is bound for its routing key")
	// ErrRefused: the broker nacked it (an internal error or a full queue).
	ErrRefused = errors.New("publish refused by the broker")
	// ErrNotSent: not a byte of the message was written, because the context
	// or the publisher ended first, or because its headers cannot be encoded.
	ErrNotSent = errors.New("publish not sent")
	// ErrStaleSession: the delivery's session has ended; the broker delivers
	// the message again.
	ErrStaleSession = errors.New("the session of this delivery has ended")
)

const (
	DefaultHeartbeat      = 5 * time.Second
	DefaultConfirmTimeout = 30 * time.Second
)

// Config of a publisher or consumer.
type Config struct {
	// URLs are tried in turn, from a random first one.
	URLs []string
	// Name is shown by the broker's tools: process and duty.
	Name string
	// Heartbeat, default 5 s, rounded to whole seconds by the protocol: a silent connection is
	// closed after one and a half of these intervals.
	Heartbeat time.Duration
	// ConfirmTimeout bounds the wait for one confirm, default 30 s (TRAP-2-10:
	// it must lie well above the p99 of confirm latency; a frozen queue leader
	// alone costs 8 s until the next one is elected).
	ConfirmTimeout time.Duration
	// Setup declares the topology. It runs on each new session before it is used; an
	// error closes the session, and it is tried again after a pause. It also runs when a
	// queue or binding turns out to be missing, at most once per second.
	Setup func(ctx context.Context, ch Declarer) error
	// ProbeQueue names a quorum queue that is declared, stays empty, and shows whether the node of a
	// session reaches a majority of its cluster. A session leaves a node that does not, within 8 s.
	// Empty: it stays, and on RabbitMQ 4.2 and later nothing flows until the node is back.
	ProbeQueue string
	// OnConfirm is called with the time that a publish waited for its confirm, also if it gave up
	// after ConfirmTimeout. It must return at once. May be nil.
	OnConfirm func(waited time.Duration)
	// OnConflict is called for each queue and exchange that exists with other arguments
	// than Setup declares. It is used as it is. May be nil.
	OnConflict func(ctx context.Context, err error)
	Log        *slog.Logger
	// OnState is called for each change of [State]. Calls come one at a time and block the session,
	// so it must return soon and must not publish. May be nil.
	OnState func(State, error)
}

func (c Config) withDefaults() Config {
	c.Heartbeat = cmp.Or(c.Heartbeat, DefaultHeartbeat)
	c.ConfirmTimeout = cmp.Or(c.ConfirmTimeout, DefaultConfirmTimeout)
	if c.OnConfirm == nil {
		c.OnConfirm = func(time.Duration) {}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	c.Log = c.Log.With("amqp", c.Name)
	return c
}

// State of a session, for readiness and metrics.
type State string

const (
	StateWaiting   State = "waiting" // no broker can be reached, none has a majority, or the subscription to the queue fails
	StateConnected State = "connected"
	StateLost      State = "lost"
	StateBlocked   State = "blocked" // the broker's alarm holds publishers back
	StateUnblocked State = "unblocked"
)

// states reports changes of state to the log and to OnState, one at a time.
type states struct {
	cfg Config

	mu   sync.Mutex
	last State
	text string

	stalled atomic.Bool // written under mu; read without it, because OnState may ask
	before  State       // the state that a stall hides

	latest atomic.Pointer[change] // like stalled; nil before the first report
}

// set reports st if the state or its cause changed, so an outage is logged once and not for each reconnect.
func (s *states) set(st State, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stalled.Store(false)
	s.report(st, cause)
}

// stall reports that the session is open, but its node does no work.
func (s *states) stall(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stalled.Swap(true) {
		s.before = s.last
	}
	s.report(StateWaiting, cause)
}

// resume ends a stall. A session that was not connected before it reports its next state itself.
func (s *states) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stalled.Swap(false) && (s.before == StateConnected || s.before == StateUnblocked) {
		s.report(StateConnected, nil)
	}
}

func (s *states) report(st State, cause error) {
	text := ""
	if cause != nil {
		text = cause.Error()
	}
	if s.last == st && s.text == text {
		return
	}
	s.last, s.text = st, text
	s.latest.Store(&change{state: st, cause: cause, at: time.Now()})
	if st == StateConnected || st == StateUnblocked {
		s.cfg.Log.Info("amqp session", "state", string(st))
	} else {
		s.cfg.Log.Warn("amqp session", "state", string(st), "cause", text)
	}
	if s.cfg.OnState != nil {
		s.cfg.OnState(st, cause)
	}
}
