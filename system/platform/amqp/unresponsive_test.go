package amqp

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/rabbitmq"
	"mailproof/system/platform/tcp"
)

// The broker accepts the connection and the declarations, and only the subscription fails.
func TestAQueueThatServesNoConsumerIsReported(t *testing.T) {
	t.Parallel()
	for what, tc := range map[string]struct{ inject, repair, cause string }{
		"it has stopped":      {"ra:stop_server(quorum_queues, Queue)", "ra:restart_server(quorum_queues, Queue)", "INTERNAL_ERROR"},
		"it does not respond": {"sys:suspend(element(1, Queue))", "sys:resume(element(1, Queue))", "no response within 30s"},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			b := connect(t)
			q := b.queue(nil)
			b.put(q, "1")
			cluster := rabbit(t).(*rabbitmq.Cluster)
			eval := func(call string) {
				_, err := cluster.Ctl(t.Context(), cluster.Members[0], "eval", fmt.Sprintf("Queue = {'%%2F_%s', node()}, ok = %s.", q, call))
				require.NoError(t, err)
			}
			eval(tc.inject)

			got := make(chan string, 10)
			c := startConsumer(t, ConsumerConfig{
				Config: Config{URLs: []string{b.url}}, Queue: q, Consumers: 3, Prefetch: 1,
				Handle: func(_ context.Context, d *Delivery) {
					got <- d.MessageID
					_ = d.Ack()
				},
			}, time.Second)
			select {
			case state := <-c.states.c:
				require.Equal(t, StateWaiting, state)
			case <-time.After(setupTimeout + patience):
				require.FailNow(t, "the consumer reports nothing")
			}
			require.ErrorContains(t, c.states.firstCause(), "subscribe to "+q)
			require.ErrorContains(t, c.states.firstCause(), tc.cause)
			require.False(t, c.Connected())

			eval(tc.repair)
			c.states.await(t, StateConnected)
			select {
			case id := <-got:
				require.Equal(t, "1", id)
			case <-time.After(patience):
				require.Fail(t, "nothing was delivered after the repair")
			}
		})
	}
}

func (l *stateLog) firstCause() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.errs[0]
}

// A heartbeat can be written just after the timeout, and amqp091-go reports whichever error comes first.
func TestReadsAndWritesFailWithTheCauseOfTheClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, _ := net.Pipe()
		s := &socket{Conn: client}
		_, stop := s.closeAfter(t.Context(), time.Second)
		defer stop()
		for _, when := range []string{"during the close", "after the close"} {
			_, err := s.Write([]byte{0})
			require.EqualError(t, err, "no response within 1s", when)
		}
		_, err := s.Read([]byte{0})
		require.EqualError(t, err, "no response within 1s")
	})
}

// Each heartbeat renews the socket's read deadline, and amqp091-go reports a failure of this step as a missing permission.
func TestHeartbeatsDoNotProlongAHandshake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var broker sync.WaitGroup
		defer broker.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		ctx = tcp.WithNetwork(ctx, func(context.Context, string) (net.Conn, error) {
			client, server := net.Pipe()
			broker.Go(func() { neverOpen(server) })
			return client, nil
		})
		began := time.Now()
		_, err := Dial(ctx, []string{"amqp://localhost"}, t.Name())
		require.ErrorContains(t, err, "no response within 10s")
		require.Equal(t, handshakeTimeout, time.Since(began))
	})
}

// neverOpen is a broker that sends connection.start and connection.tune, and then only heartbeats.
func neverOpen(conn net.Conn) {
	const (
		method, heartbeat = 1, 8
		start             = "\x00\x0a\x00\x0a" + "\x00\x09" + "\x00\x00\x00\x00" + "\x00\x00\x00\x05PLAIN" + "\x00\x00\x00\x05en_US"
		tune              = "\x00\x0a\x00\x1e" + "\x07\xff" + "\x00\x02\x00\x00" + "\x00\x3c"
	)
	send := func(kind byte, payload string) error {
		frame := binary.BigEndian.AppendUint32([]byte{kind, 0, 0}, uint32(len(payload))) //nolint:gosec // a few bytes
		_, err := conn.Write(append(append(frame, payload...), 0xce))
		return err
	}
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	if send(method, start) != nil || send(method, tune) != nil {
		return
	}
	for send(heartbeat, "") == nil {
		time.Sleep(time.Second)
	}
}
