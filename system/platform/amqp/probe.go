package amqp

import (
	"context"
	"errors"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/platform/retry"
)

// ProbeQueue is the [Config.ProbeQueue] of the notification system.
const ProbeQueue = "q.notify.probe"

const (
	probeEvery = 2 * time.Second // unless a confirm has come
	probeLimit = 2 * time.Second // then another node is probed, with the same limit
	// lastChance is how long a node has to answer after another one did. An election delays the
	// answers of all nodes, and ends for all at the same time.
	lastChance = 3 * time.Second
	// spareFor is how long the connection to the other node waits for the next session.
	spareFor = 10 * time.Second
)

var errNoMajority = errors.New("the node does not respond, or has no majority of its cluster, and no other node is better")

// A watcher finds out that the node of a connection is cut off from its cluster.
//
// From RabbitMQ 4.2 on such a node keeps its clients. It sends heartbeats and reports the last
// lengths of the queues, so its clients see an idle system. It fails only at what a majority must
// agree to. The probe is therefore a subscription to a quorum queue that is always empty. A publish
// would not do: during a memory alarm it blocks the connection, and with it a consumer's acks.
//
// A node is left only if another one answers while it does not. A slow cluster, or one without a
// majority, keeps its connections.
type watcher struct {
	answers <-chan struct{} // the node has answered a probe, or confirmed a publish
	blocked func() bool     // an alarm keeps the node from reading the connection
	probe   func()          // asks the node, and does not wait
	// other returns a connection to another node that has answered a probe within probeLimit, or nil.
	other  func(context.Context) *Connection
	states *states
}

// run returns the connection to move to, or nil when ctx has ended.
func (w watcher) run(ctx context.Context) *Connection {
	for ctx.Err() == nil {
		if !w.answered(ctx, probeEvery) && ctx.Err() == nil {
			if better := w.check(ctx); better != nil {
				return better
			}
		}
		if ctx.Err() == nil {
			w.states.resume()
		}
		_ = retry.Sleep(ctx, probeEvery/20) // or each confirm would wake this goroutine
	}
	return nil
}

// check returns nil when the node has answered, or ctx has ended.
func (w watcher) check(ctx context.Context) *Connection {
	w.probe()
	for round := 0; !w.answered(ctx, probeLimit) && ctx.Err() == nil; round++ {
		if round > 0 {
			w.states.stall(errNoMajority)
		}
		better := w.other(ctx)
		if better == nil {
			continue
		}
		w.probe() // the first one may wait for a leader that has been replaced
		if !w.answered(ctx, lastChance) && ctx.Err() == nil {
			return better
		}
		better.drop()
		break
	}
	return nil
}

func (w watcher) answered(ctx context.Context, within time.Duration) bool {
	select {
	case <-w.answers:
		return true
	case <-ctx.Done():
		return false
	case <-time.After(within):
		return len(w.answers) > 0 || w.blocked() // after a pause of the process, both cases are ready
	}
}

// watch ends conn if its node is cut off. The next dial then returns a connection to a node
// that is not.
func (d *dialer) watch(conn *Connection) {
	ctx, cancel := context.WithCancel(context.Background())
	closed := conn.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		defer cancel()
		for range closed { // it is closed with the connection
		}
	}()
	turn := conn.node
	better := watcher{
		answers: conn.answers, blocked: conn.blocked.Load, states: d.states,
		probe: func() {
			go func() {
				if err := conn.probe(d.cfg.ProbeQueue, d.declares); refusedByNode(err) {
					cancel() // each further probe would be an error in the broker's log
					d.cfg.Log.Warn("RabbitMQ refuses the probe queue, so a node that is cut off is not noticed: "+
						"allow the user to configure and read it, then restart this process", "queue", d.cfg.ProbeQueue, "error", err)
					d.states.resume()
				}
			}()
		},
		other: func(ctx context.Context) *Connection {
			if turn = (turn + 1) % len(d.cfg.URLs); turn == conn.node { // a single URL can lead to several nodes
				turn = (turn + 1) % len(d.cfg.URLs)
			}
			return d.probed(ctx, turn)
		},
	}.run(ctx)
	if better == nil {
		return
	}
	d.cfg.Log.Warn("RabbitMQ node is cut off from its cluster or does not answer, moving to another node",
		"from", hostOf(d.cfg.URLs[conn.node]), "to", hostOf(d.cfg.URLs[better.node]))
	d.spare.Store(better)
	time.AfterFunc(spareFor, func() {
		if d.spare.CompareAndSwap(better, nil) {
			better.drop()
		}
	})
	_ = conn.sock.Close()
}

// probed returns a new connection to a node if that answers a probe within probeLimit.
func (d *dialer) probed(ctx context.Context, node int) *Connection {
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	conn, err := d.dialOne(ctx, node)
	if err != nil {
		return nil
	}
	err = conn.Within(ctx, probeLimit, func(context.Context) error { return conn.probe(d.cfg.ProbeQueue, d.declares) })
	if ctx.Err() != nil || err != nil {
		conn.drop()
		return nil
	}
	return conn
}

// probe subscribes to the queue, and leaves it again. RabbitMQ answers when a majority has
// recorded the consumer. With declare, a queue that somebody deleted is made again.
func (c *Connection) probe(queue string, declare bool) error {
	isOnlyProbe := c.probes.Add(1) == 1
	defer c.probes.Add(-1)
	err := c.onChannel(func(ch *amqp091.Channel) error {
		_, err := ch.Consume(queue, "probe", false, false, false, false, nil)
		if err == nil {
			c.answered()
		}
		return err
	})
	// Without a free channel the node was not asked, so it is not silent, unless an earlier probe still waits for it.
	if errors.Is(err, amqp091.ErrChannelMax) && isOnlyProbe {
		c.answered()
	}
	if declare && hasCode(err, amqp091.NotFound) {
		if err = c.declareProbe(queue); err == nil {
			c.answered()
		}
	}
	return err
}

func (c *Connection) declareProbe(queue string) error {
	return c.onChannel(func(ch *amqp091.Channel) error {
		_, err := ch.QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-queue-type": "quorum"})
		return err
	})
}

func (c *Connection) onChannel(do func(*amqp091.Channel) error) error {
	ch, err := c.Channel()
	if err != nil {
		return err
	}
	defer func() { _ = ch.Close() }() // a refusal has closed it
	return do(ch)
}

// refusedByNode reports whether a user lacks a right, or a limit forbids the queue. Emails flow all the same.
func refusedByNode(err error) bool {
	return hasCode(err, amqp091.AccessRefused) || hasCode(err, amqp091.NotFound) || hasCode(err, amqp091.PreconditionFailed)
}

// answered notes that the node has done something for which it needs a majority.
func (c *Connection) answered() {
	select {
	case c.answers <- struct{}{}:
	default:
	}
}
