package amqp

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/proxy"
)

const patience = 20 * time.Second // for events on a loaded machine; never slept through

// eventually polls a condition that has no event of its own: the broker's view.
// newProxy stands between a client and the broker; url leads through it.
func newProxy(t *testing.T, target string) (px *proxy.Proxy, through string) {
	t.Helper()
	u, err := url.Parse(target)
	require.NoError(t, err)
	px, err = proxy.Start(proxy.RabbitMQ, u.Host)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, px.Close()) })
	u.Host, _ = px.Addr(u.Host)
	return px, u.String()
}

// broker is the real one, seen from a test.
type broker struct {
	t    *testing.T
	url  string
	conn *amqp091.Connection
}

var names atomic.Int64

func name(prefix string) string { return fmt.Sprintf("%s.%d", prefix, names.Add(1)) }

func connect(t *testing.T) *broker {
	t.Helper()
	u := brokerURL(t)
	conn, err := amqp091.Dial(u)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &broker{t: t, url: u, conn: conn}
}

func (b *broker) channel() *amqp091.Channel {
	b.t.Helper()
	ch, err := b.conn.Channel()
	require.NoError(b.t, err)
	return ch
}

// queue declares a quorum queue that is reached through the default exchange.
func (b *broker) queue(args amqp091.Table) string {
	b.t.Helper()
	q := name("test.q")
	if args == nil {
		args = amqp091.Table{}
	}
	args["x-queue-type"] = "quorum"
	_, err := b.channel().QueueDeclare(q, true, false, false, false, args)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { b.deleteQueue(q) })
	return q
}

func (b *broker) deleteQueue(q string) {
	ch, err := b.conn.Channel()
	if err != nil {
		return
	}
	_, _ = ch.QueueDelete(q, false, false, false)
	_ = ch.Close()
}

func (b *broker) ready(q string) int {
	ch := b.channel()
	defer ch.Close()
	st, err := ch.QueueDeclarePassive(q, true, false, false, false, nil)
	require.NoError(b.t, err)
	return st.Messages
}

// put publishes with confirms, past the code under test.
func (b *broker) put(q string, ids ...string) {
	b.t.Helper()
	ch := b.channel()
	defer ch.Close()
	require.NoError(b.t, ch.Confirm(false))
	for _, id := range ids {
		dc, err := ch.PublishWithDeferredConfirm("", q, true, false, amqp091.Publishing{
			MessageId: id, Body: []byte(id), DeliveryMode: amqp091.Persistent,
		})
		require.NoError(b.t, err)
		require.True(b.t, dc.Wait())
	}
}

func (b *broker) take(q string) []amqp091.Delivery {
	b.t.Helper()
	var out []amqp091.Delivery
	for n := b.ready(q); n > 0; n = b.ready(q) {
		ch := b.channel()
		deliveries, err := ch.Consume(q, "", true, false, false, false, nil)
		require.NoError(b.t, err)
		for range n {
			select {
			case d := <-deliveries:
				out = append(out, d)
			case <-time.After(patience):
				require.FailNow(b.t, "the queue holds back what it counts as ready")
			}
		}
		require.NoError(b.t, ch.Close())
	}
	return out
}

// leftover is what is in the queue after its consumers have gone. The broker
// gives their unacked messages back in its own time; that there are none shows
// only in that none appear for a while.
func (b *broker) leftover(q string) []amqp091.Delivery {
	b.t.Helper()
	var out []amqp091.Delivery
	for quiet := time.Now(); time.Since(quiet) < time.Second; time.Sleep(50 * time.Millisecond) {
		if more := b.take(q); len(more) > 0 {
			out, quiet = append(out, more...), time.Now()
		}
	}
	return out
}

// stateLog collects what OnState says.
type stateLog struct {
	mu   sync.Mutex
	seen []State
	errs []error
	c    chan State
}

func newStateLog() *stateLog { return &stateLog{c: make(chan State, 1000)} }

func (l *stateLog) on(s State, err error) {
	l.mu.Lock()
	l.seen = append(l.seen, s)
	l.errs = append(l.errs, err)
	l.mu.Unlock()
	l.c <- s
}

func (l *stateLog) await(t *testing.T, s State) {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case got := <-l.c:
			if got == s {
				return
			}
		case <-deadline:
			require.FailNow(t, "state did not come", "%s; seen %v", s, l.all())
		}
	}
}

func (l *stateLog) all() []State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]State(nil), l.seen...)
}

func testLog(t *testing.T) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), nil)).With("test", t.Name())
}

func startPublisher(t *testing.T, cfg Config) (*Publisher, *stateLog) {
	t.Helper()
	st := newStateLog()
	cfg.OnState, cfg.Log, cfg.Name = st.on, testLog(t), t.Name()
	p := NewPublisher(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
	})
	return p, st
}

// running is a consumer at work.
type running struct {
	*Consumer
	states *stateLog
	stop   context.CancelFunc
	done   chan error
}

func startConsumer(t *testing.T, cfg ConsumerConfig, drain time.Duration) *running {
	t.Helper()
	st := newStateLog()
	cfg.OnState, cfg.Log, cfg.Name = st.on, testLog(t), t.Name()
	ctx, cancel := context.WithCancel(context.Background())
	r := &running{Consumer: NewConsumer(cfg), states: st, stop: cancel, done: make(chan error, 1)}
	go func() { r.done <- r.Run(ctx, drain); close(r.done) }()
	t.Cleanup(func() {
		cancel()
		for range r.done { //nolint:revive // waits until Run has returned
		}
	})
	return r
}
