package faults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/internal/sleep"
)

const (
	// nodeBound limits one operation on a server, such as a restart on busy cores.
	nodeBound = 2 * time.Minute
	// askBound limits one request to a server that may be unavailable. askEvery is the pause
	// between two requests.
	askBound = 5 * time.Second
	askEvery = 100 * time.Millisecond
)

// ServerKilled kills a server with SIGKILL and restarts it on the same data after down. refused
// must return a client's error meanwhile.
func ServerKilled(title string, n infra.Node, down time.Duration, refused func(ctx context.Context) error) Outage {
	return Outage{
		Title: title, Target: n.Name(), Cleanup: n.Restart,
		Inject: func(ctx context.Context) (Witness, error) {
			pid := n.PID()
			if err := n.Kill(ctx); err != nil {
				return Witness{}, err
			}
			gone := refused(ctx)
			if gone == nil {
				return Witness{}, fmt.Errorf("%s got SIGKILL, and still serves", n.Name())
			}
			if !sleep.For(ctx, down) {
				return Witness{}, ctx.Err()
			}
			if err := n.Restart(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text:  fmt.Sprintf("process %d got SIGKILL; a client received %q; process %d serves since", pid, short(gone), n.PID()),
				Count: 1,
			}, nil
		},
	}
}

// short returns the innermost message of an error, which has no addresses.
func short(err error) string {
	text := err.Error()
	if i := strings.LastIndex(text, ": "); i >= 0 {
		return text[i+2:]
	}
	return text
}

// PostgresRefuses connects, and returns why that was not possible.
func PostgresRefuses(pg infra.Postgres) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, askBound)
		defer cancel()
		conn, err := pgx.Connect(ctx, pg.URL("postgres"))
		if err == nil {
			_ = conn.Close(ctx) // the caller reports that it still serves
		}
		return err
	}
}

// KafkaRefuses asks for the broker, and returns why there was no answer.
func KafkaRefuses(brokers []string) func(context.Context) error {
	return func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RequestRetries(0))
		if err != nil {
			return err
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(ctx, askBound)
		defer cancel()
		return client.Ping(ctx)
	}
}

// Cluster is a RabbitMQ cluster and one quorum queue in it.
type Cluster struct {
	infra.RabbitMQ
	Vhost, Queue string
}

func (c Cluster) leader(ctx context.Context) (infra.Node, error) {
	return awaited(ctx, func(ctx context.Context) (infra.Node, error) { return c.Leader(ctx, c.Vhost, c.Queue) })
}

// leaderWithPublisher returns the leader, after it has moved the lead to the node of a publisher, if there is one.
func (c Cluster) leaderWithPublisher(ctx context.Context) (infra.Node, error) {
	publishers, err := awaited(ctx, func(ctx context.Context) ([]infra.Node, error) { return c.Publishers(ctx, c.Vhost, c.Queue) })
	if err != nil {
		return nil, err
	}
	if len(publishers) == 0 {
		return c.leader(ctx)
	}
	return publishers[0], c.MoveLeader(ctx, c.Vhost, c.Queue, publishers[0])
}

// follower is a node that does not lead the queue.
func (c Cluster) follower(ctx context.Context) (infra.Node, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	return c.other(leader), nil
}

func (c Cluster) other(than infra.Node) infra.Node {
	for _, n := range c.Nodes() {
		if n.Name() != than.Name() {
			return n
		}
	}
	return nil
}

// awaited repeats ask until it succeeds, within nodeBound.
func awaited[T any](ctx context.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBound)
	defer cancel()
	var got T
	err := infra.Until(ctx, askEvery, func() (_ bool, err error) {
		got, err = ask(ctx)
		return err == nil, err
	})
	return got, err
}

// awaitOnline waits until each node serves and the queue has all its members online.
func (c Cluster) awaitOnline(ctx context.Context) error {
	_, err := awaited(ctx, func(ctx context.Context) (struct{}, error) {
		queues, err := c.Queues(ctx, c.Vhost)
		for _, q := range queues {
			if q.Name == c.Queue && len(q.Online) < len(q.Members) {
				err = errors.Join(err, fmt.Errorf("%s has %v of %v online", q.Name, q.Online, q.Members))
			}
		}
		return struct{}{}, err
	})
	return err
}

// LeaderKilled is SIGKILL of the node that leads the queue. It stays dead until
// meanwhile returns, and is started again.
func LeaderKilled(c Cluster, meanwhile func(ctx context.Context) error) Outage {
	return leaderLost(c, "rabbitmq-leader-killed", "got SIGKILL", c.leader, meanwhile,
		func(ctx context.Context, leader infra.Node) (string, error) {
			if err := leader.Kill(ctx); err != nil {
				return "", err
			}
			gone := dialAMQP(ctx, c.url(leader))
			if gone == nil {
				return "", fmt.Errorf("%s got SIGKILL, and still serves", leader.Name())
			}
			return fmt.Sprintf("a client of it received %q", short(gone)), nil
		},
		func(ctx context.Context, leader infra.Node) error { return leader.Restart(ctx) })
}

// LeaderCutOff isolates the node that leads the queue from its peers until meanwhile returns. That node has a
// publisher, because only such a node takes messages that are neither confirmed nor stored.
func LeaderCutOff(c Cluster, meanwhile func(ctx context.Context) error) Outage {
	var pid int
	return leaderLost(c, "rabbitmq-leader-cut-off", "was cut off", c.leaderWithPublisher, meanwhile,
		func(ctx context.Context, leader infra.Node) (string, error) {
			pid = leader.PID()
			if err := c.CutOff(ctx, leader); err != nil {
				return "", err
			}
			return c.replaced(ctx, leader)
		},
		func(ctx context.Context, leader infra.Node) error {
			err := c.Rejoin(ctx)
			if err == nil && leader.PID() != pid {
				err = fmt.Errorf("%s was process %d and is %d", leader.Name(), pid, leader.PID())
			}
			return err
		})
}

// replaced proves that a leader is cut off. From RabbitMQ 4.2 on it still accepts clients: then the
// proof is that the others have elected a new one.
func (c Cluster) replaced(ctx context.Context, old infra.Node) (proof string, err error) {
	if gone := dialAMQP(ctx, c.url(old)); gone != nil {
		return fmt.Sprintf("a client of it received %q", short(gone)), nil
	}
	return awaited(ctx, func(ctx context.Context) (string, error) {
		next, err := c.Leader(ctx, c.Vhost, c.Queue)
		if err != nil {
			return "", err
		}
		if next.Name() == old.Name() {
			return "", fmt.Errorf("%s was cut off, and the others still follow it", old.Name())
		}
		return "it kept its clients, and the others elected " + next.Name(), nil
	})
}

func leaderLost(c Cluster, title, what string, choose func(context.Context) (infra.Node, error), meanwhile func(context.Context) error,
	inject func(context.Context, infra.Node) (proof string, err error), repair func(context.Context, infra.Node) error,
) Outage {
	var leader infra.Node
	return Outage{
		Title: title, Target: "RabbitMQ leader of " + c.Queue, Cleanup: c.restore,
		Prepare: func(ctx context.Context) (err error) { leader, err = choose(ctx); return err },
		Inject: func(ctx context.Context) (Witness, error) {
			pid := leader.PID()
			proof, err := inject(ctx, leader)
			if err != nil {
				return Witness{}, err
			}
			if err := meanwhile(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text:  fmt.Sprintf("%s led %s and %s (process %d); %s; ", leader.Name(), c.Queue, what, pid, proof),
				Count: 1,
			}, nil
		},
		Restore: func(ctx context.Context) (string, error) {
			err := errors.Join(repair(ctx, leader), c.awaitOnline(ctx))
			next, asked := c.leader(ctx)
			if err = errors.Join(err, asked); err != nil {
				return "", err
			}
			return fmt.Sprintf("process %d serves since, and %s leads", leader.PID(), next.Name()), nil
		},
	}
}

// FollowerKilled is SIGKILL of a node that does not lead the queue.
func FollowerKilled(c Cluster, down time.Duration) Outage {
	return Outage{
		Title: "rabbitmq-follower-killed", Target: "RabbitMQ follower of " + c.Queue, Cleanup: c.restore,
		Inject: func(ctx context.Context) (Witness, error) {
			n, err := c.follower(ctx)
			if err != nil {
				return Witness{}, err
			}
			outage := ServerKilled("", n, down, func(ctx context.Context) error { return dialAMQP(ctx, c.url(n)) })
			w, err := outage.Inject(ctx)
			if err == nil {
				err = c.awaitOnline(ctx)
			}
			return w, err
		},
	}
}

// For returns a function that waits for d, to be passed as meanwhile.
func For(d time.Duration) func(ctx context.Context) error {
	return func(ctx context.Context) error {
		if !sleep.For(ctx, d) {
			return ctx.Err()
		}
		return nil
	}
}

// MajorityKilled kills all nodes but one, until meanwhile returns. No queue has a quorum. The last
// node pauses itself (pause_minority), or from RabbitMQ 4.2 on leaves its clients waiting.
func MajorityKilled(c Cluster, meanwhile func(ctx context.Context) error) Outage {
	return Outage{
		Title: "rabbitmq-majority-killed", Target: "RabbitMQ, two nodes of three", Cleanup: c.restore,
		Inject: func(ctx context.Context) (Witness, error) {
			nodes := c.Nodes()
			last, dead := nodes[0], nodes[1:]
			if err := each(dead, func(n infra.Node) error { return n.Kill(ctx) }); err != nil {
				return Witness{}, err
			}
			aside, err := awaited(ctx, func(ctx context.Context) (error, error) {
				if err := changeTopology(ctx, c.url(last)); err != nil {
					return err, nil
				}
				return nil, fmt.Errorf("%s still serves", last.Name())
			})
			if err != nil {
				return Witness{}, err
			}
			if err := meanwhile(ctx); err != nil {
				return Witness{}, err
			}
			if err := each(dead, func(n infra.Node) error { return n.Restart(ctx) }); err != nil {
				return Witness{}, err
			}
			if _, err := awaited(ctx, func(ctx context.Context) (any, error) { return nil, changeTopology(ctx, c.url(last)) }); err != nil {
				return Witness{}, fmt.Errorf("%s does not serve again: %w", last.Name(), err)
			}
			if err := c.awaitOnline(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text: fmt.Sprintf("%s and %s got SIGKILL; a client of %s, which was left alone, received %q; all three serve since",
					dead[0].Name(), dead[1].Name(), last.Name(), short(aside)),
				Count: len(dead),
			}, nil
		},
	}
}

func each(nodes []infra.Node, do func(infra.Node) error) error {
	var all errgroup.Group
	for _, n := range nodes {
		all.Go(func() error { return do(n) })
	}
	return all.Wait()
}

// PublishersBlocked is a memory alarm that lasts for a while: the cluster takes
// nothing from publishers.
func PublishersBlocked(c Cluster, lasts time.Duration) Outage {
	n := c.Nodes()[0]
	end := func(ctx context.Context) error { return c.Alarm(ctx, n, false) }
	return Outage{
		Title: "rabbitmq-publishers-blocked", Target: "RabbitMQ memory of " + n.Name(), Cleanup: end,
		Inject: func(ctx context.Context) (Witness, error) {
			conn, ch, err := rabbitmq.Open(ctx, c.url(c.other(n)))
			if err != nil {
				return Witness{}, err
			}
			defer func() { _ = conn.CloseDeadline(time.Now().Add(time.Second)) }() // it has published nothing that matters
			notices := conn.NotifyBlocked(make(chan amqp091.Blocking, 4))
			if err := c.Alarm(ctx, n, true); err != nil {
				return Witness{}, err
			}
			// The broker blocks a connection only after it publishes. The default exchange drops this
			// message, because no queue has that name.
			if err := ch.PublishWithContext(ctx, "", "nobody", false, false, amqp091.Publishing{}); err != nil {
				return Witness{}, err
			}
			began := time.Now()
			reason, err := blocking(ctx, notices, true)
			if err != nil {
				return Witness{}, err
			}
			if !sleep.For(ctx, lasts) {
				return Witness{}, ctx.Err()
			}
			if err := end(ctx); err != nil {
				return Witness{}, err
			}
			if _, err := blocking(ctx, notices, false); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text:  fmt.Sprintf("a publisher of %s was blocked (%q), and unblocked after %.1f s", c.other(n).Name(), reason, time.Since(began).Seconds()),
				Count: 1,
			}, nil
		},
	}
}

func blocking(ctx context.Context, notices <-chan amqp091.Blocking, active bool) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBound)
	defer cancel()
	for {
		select {
		case b, ok := <-notices:
			if !ok {
				return "", errors.New("the connection of the publisher that was to be blocked has ended")
			}
			if b.Active == active {
				return b.Reason, nil
			}
		case <-ctx.Done():
			return "", fmt.Errorf("the publisher did not receive blocked=%t: %w", active, ctx.Err())
		}
	}
}

// LeaderMoved hands the queue's leadership to another node that runs.
func LeaderMoved(c Cluster) Outage {
	return Outage{
		Title: "rabbitmq-leader-moved", Target: "RabbitMQ leader of " + c.Queue,
		Inject: func(ctx context.Context) (Witness, error) {
			from, err := c.leader(ctx)
			if err != nil {
				return Witness{}, err
			}
			to := c.other(from)
			if err := c.MoveLeader(ctx, c.Vhost, c.Queue, to); err != nil {
				return Witness{}, err
			}
			return Witness{Text: fmt.Sprintf("%s led %s, then %s did; both run", from.Name(), c.Queue, to.Name()), Count: 1}, nil
		},
	}
}

// ConsumersCancelled makes the broker cancel the queue's consumers.
func ConsumersCancelled(c Cluster) Outage {
	return Outage{
		Title: "rabbitmq-consumers-cancelled", Target: "RabbitMQ consumers of " + c.Queue,
		Inject: func(ctx context.Context) (Witness, error) {
			n, err := c.CancelConsumers(ctx, c.Vhost, c.Queue)
			if err != nil || n == 0 {
				return Witness{}, errors.Join(err, fmt.Errorf("%d channels consumed from %s", n, c.Queue))
			}
			return Witness{Text: fmt.Sprintf("the broker cancelled the consumers of %d channels of %s", n, c.Queue), Count: n}, nil
		},
	}
}

// ConsumersTimedOut makes the broker close the channel of a consumer that has held a
// message for too long (consumer_timeout). Its email is between dot and reply meanwhile.
// From RabbitMQ 4.3 on, a timeout cancels the consumer and leaves its channel open, so that is injected.
func ConsumersTimedOut(c Cluster, server MailServer) Outage {
	return Outage{
		Title: "rabbitmq-consumer-timeout", Target: "RabbitMQ consumers of " + c.Queue,
		Inject: func(ctx context.Context) (Witness, error) {
			holds, release, err := holdAtDot(ctx, server, "the tested system", 1)
			defer release()
			if err != nil {
				return Witness{}, err
			}
			effect := "closed"
			n, err := c.TimeOutConsumers(ctx, c.Vhost, c.Queue)
			if errors.Is(err, errors.ErrUnsupported) {
				effect = "cancelled the consumers of"
				n, err = c.CancelConsumers(ctx, c.Vhost, c.Queue)
			}
			if err != nil || n == 0 {
				return Witness{}, errors.Join(err, fmt.Errorf("%d channels of %s held a message for too long", n, c.Queue))
			}
			return Witness{
				Text:  fmt.Sprintf("the broker %s %d channels of %s while an email was held after its dot", effect, n, c.Queue),
				Count: n, Keys: keysOf(holds),
			}, nil
		},
	}
}

// TopologyRemoved deletes a queue, and removes the binding through which c.Queue gets its
// messages, as an operator may by mistake. Nobody but the tested system repairs it. The
// messages of a deleted queue are lost: choose an empty one, unless the system must
// replace them. With deleted "", it only removes the binding.
func TopologyRemoved(c Cluster, deleted, exchange, key string) Outage {
	return Outage{
		Title: "rabbitmq-topology-removed", Target: "RabbitMQ topology of " + c.Queue,
		Inject: func(ctx context.Context) (Witness, error) {
			conn, ch, err := rabbitmq.Open(ctx, c.URLs(c.Vhost)[0])
			if err != nil {
				return Witness{}, err
			}
			defer func() { _ = conn.CloseDeadline(time.Now().Add(time.Second)) }()
			w := Witness{Text: fmt.Sprintf("the broker unbound %s from %s", c.Queue, exchange), Count: 1}
			if deleted != "" {
				var n int
				n, err = ch.QueueDelete(deleted, false, false, false)
				w.Text, w.Count = fmt.Sprintf("%s, and deleted %s with %d messages", w.Text, deleted, n), 2
			}
			if err == nil {
				err = ch.QueueUnbind(c.Queue, key, exchange, nil)
			}
			if err != nil {
				return Witness{}, err
			}
			return w, nil
		},
	}
}

// restore starts what does not run and rejoins what is isolated.
func (c Cluster) restore(ctx context.Context) error {
	err := each(c.Nodes(), func(n infra.Node) error {
		if n.Running() {
			return nil
		}
		return n.Restart(ctx)
	})
	return errors.Join(err, c.Rejoin(ctx))
}

func (c Cluster) url(n infra.Node) string {
	for i, own := range c.Nodes() {
		if own.Name() == n.Name() {
			return c.URLs(c.Vhost)[i]
		}
	}
	return ""
}

// dialAMQP opens a connection as a client does, and returns why it could not.
func dialAMQP(ctx context.Context, address string) error {
	conn, _, err := rabbitmq.Open(ctx, address)
	if err == nil {
		err = conn.CloseDeadline(time.Now().Add(time.Second))
	}
	return err
}

// changeTopology declares an exchange and deletes it, which needs a majority of the nodes. It
// returns why it could not.
func changeTopology(ctx context.Context, address string) error {
	conn, ch, err := rabbitmq.Open(ctx, address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseDeadline(time.Now().Add(time.Second)) }() // also ends a call that waits
	done := make(chan error, 1)
	go func() {
		const name = "mailproof.witness"
		err := ch.ExchangeDeclare(name, amqp091.ExchangeFanout, true, false, false, false, nil)
		if err == nil {
			err = ch.ExchangeDelete(name, false, false)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(askBound):
		return fmt.Errorf("no response within %v", askBound)
	}
}

// StrangerInGroup lets another consumer join a Kafka group for a while and leave
// again: partitions move to it and back. It reads, and commits nothing.
func StrangerInGroup(brokers []string, topic, group string, stays time.Duration) Outage {
	return Outage{
		Title: "kafka-rebalance", Target: "Kafka group " + group,
		Inject: func(ctx context.Context) (Witness, error) {
			got := make(chan int, 16)
			client, err := kgo.NewClient(
				kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
				kgo.ClientID("stranger"), kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second),
				kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, a map[string][]int32) {
					select {
					case got <- len(a[topic]):
					default: // only the first ones are waited for
					}
				}))
			if err != nil {
				return Witness{}, err
			}
			defer client.Close()
			reading, stop := context.WithCancel(ctx)
			defer stop()
			go func() {
				for reading.Err() == nil {
					client.PollFetches(reading)
				}
			}()
			partitions, err := assigned(ctx, got)
			if err != nil {
				return Witness{}, err
			}
			if !sleep.For(ctx, stays) {
				return Witness{}, ctx.Err()
			}
			stop()
			client.LeaveGroup()
			return Witness{
				Text:  fmt.Sprintf("a second member of %s was given %d partitions of %s, and left after %.1f s", group, partitions, topic, stays.Seconds()),
				Count: partitions,
			}, nil
		},
	}
}

// assigned waits until the member has at least one partition.
func assigned(ctx context.Context, got <-chan int) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBound)
	defer cancel()
	for {
		select {
		case n := <-got:
			if n > 0 {
				return n, nil
			}
		case <-ctx.Done():
			return 0, fmt.Errorf("the second member was given nothing: %w", ctx.Err())
		}
	}
}
