package amqp

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/retry"
)

const never = 1000 * time.Hour

// A latency is how long a node needs for a probe that is sent at a time since the start.
type latency func(at time.Duration) time.Duration

func always(d time.Duration) latency { return func(time.Duration) time.Duration { return d } }

// between is a fast node, except that it answers the probes of a span of time at answerAt.
func between(from, to, answerAt time.Duration) latency {
	return func(at time.Duration) time.Duration {
		if at >= from && at < to {
			return answerAt - at
		}
		return time.Millisecond
	}
}

func TestOnlyANodeThatIsCutOffIsLeft(t *testing.T) {
	t.Parallel()
	const s = time.Second
	fast := always(time.Millisecond)
	for name, c := range map[string]struct {
		own, other latency
		blocked    bool
		leavesBy   time.Duration // 0: it stays
		states     []State       // after "connected"
	}{
		"idle":                   {own: fast, other: fast},
		"every node is slow":     {own: always(3 * s), other: always(3 * s)},
		"its node is slower":     {own: always(4 * s), other: fast},
		"alarm":                  {own: always(never), other: fast, blocked: true},
		"election":               {own: between(60*s, 64*s, 64*s), other: between(60*s, 64*s, 64*s)},
		"one probe is lost":      {own: between(0, 3*s, never), other: fast},
		"no majority for a time": {own: between(60*s, 90*s, never), other: between(60*s, 90*s, never), states: []State{StateWaiting, StateConnected}},
		"no majority":            {own: between(60*s, never, never), other: between(60*s, never, never), states: []State{StateWaiting}},
		"cut off":                {own: between(60*s, never, never), other: fast, leavesBy: 68 * s},
		"cut off from the start": {own: always(never), other: fast, leavesBy: 8 * s},
		"cut off, slow election": {own: between(60*s, never, never), other: between(60*s, 75*s, 75*s), leavesBy: 81 * s, states: []State{StateWaiting}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				began, seen := time.Now(), newStateLog()
				st := &states{cfg: Config{OnState: seen.on}.withDefaults()}
				st.set(StateConnected, nil)
				conn := &Connection{answers: make(chan struct{}, 1)}
				better := watcher{
					answers: conn.answers, blocked: func() bool { return c.blocked }, states: st,
					probe: func() { time.AfterFunc(c.own(time.Since(began)), conn.answered) },
					other: func(ctx context.Context) *Connection {
						takes := c.other(time.Since(began))
						if retry.Sleep(ctx, min(takes, probeLimit)) != nil || takes > probeLimit {
							return nil
						}
						return &Connection{}
					},
				}.run(ctx)
				require.Equal(t, c.leavesBy > 0, better != nil, "left, after %v", time.Since(began))
				if better != nil {
					require.LessOrEqual(t, time.Since(began), c.leavesBy)
				}
				require.Equal(t, slices.Concat([]State{StateConnected}, c.states), seen.all())
				require.Equal(t, seen.all()[len(c.states)] == StateWaiting, st.stalled.Load())
			})
		})
	}
}

// twoNodes are two ways to the broker. Only the first works until cut, and only the second afterwards.
func twoNodes(t *testing.T, url string) (urls []string, cut func()) {
	a, viaA := newProxy(t, url)
	b, viaB := newProxy(t, url)
	b.Refuse(true)
	return []string{viaA, viaB}, func() {
		b.Refuse(false)
		a.Stall(true)
	}
}

// The heartbeat is too long to help, as on a node that is cut off and sends it.
func TestSessionsLeaveASilentNode(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	cfg := Config{Heartbeat: time.Hour, ConfirmTimeout: time.Hour, ProbeQueue: name("test.probe")}
	t.Cleanup(func() { b.deleteQueue(cfg.ProbeQueue) })

	got := make(chan string, 10)
	var cutConsumer, cutPublisher func()
	cfg.URLs, cutConsumer = twoNodes(t, b.url)
	c := startConsumer(t, ConsumerConfig{Config: cfg, Queue: q, Consumers: 1, Prefetch: 1, Handle: func(_ context.Context, d *Delivery) {
		got <- d.MessageID
		_ = d.Ack()
	}}, time.Second)
	c.states.await(t, StateConnected)
	var confirms atomic.Int64
	cfg.URLs, cutPublisher = twoNodes(t, b.url)
	cfg.OnConfirm = func(waited time.Duration) {
		if waited > 0 {
			confirms.Add(1)
		}
	}
	p, published := startPublisher(t, cfg)
	published.await(t, StateConnected)

	cutConsumer()
	cutPublisher()
	c.states.await(t, StateConnected)
	published.await(t, StateConnected)
	require.NoError(t, p.Publish(t.Context(), []Message{{RoutingKey: q, ID: "1"}, {RoutingKey: q, ID: "2"}})[1])
	require.EqualValues(t, 2, confirms.Load())
	select {
	case <-got: // the other may wait for the old consumer, whose connection the broker still has
	case <-time.After(patience):
		require.Fail(t, "nothing was delivered over the other node")
	}
}

// A user of an earlier release may lack the right to the probe queue. RabbitMQ refuses names with "amq." in the same way.
func TestRefusedProbeQueueStopsNothing(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	p, _ := startPublisher(t, Config{URLs: []string{b.url}, ProbeQueue: "amq.probe"})
	require.NoError(t, p.Publish(t.Context(), []Message{{RoutingKey: q}})[0])
	s, err := p.session(t.Context())
	require.NoError(t, err)
	require.True(t, refusedByNode(s.conn.probe("amq.probe", true)))
	require.True(t, p.Connected())
	require.False(t, s.ended())
}
