package proxy_test

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/proxy"
)

const protocolHead = "AMQP\x00\x00\x09\x01"

// link is a connection through the proxy, with both of its ends.
type link struct{ client, server net.Conn }

func brokerProxy(t *testing.T) (p *proxy.Proxy, open func() link) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p, err = proxy.Start(proxy.RabbitMQ, listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()); require.NoError(t, listener.Close()) })
	through, _ := p.Addr(listener.Addr().String())
	return p, func() (l link) {
		l.client, err = new(net.Dialer).DialContext(t.Context(), "tcp", through)
		require.NoError(t, err)
		l.server, err = listener.Accept()
		require.NoError(t, err)
		for _, c := range []net.Conn{l.client, l.server} {
			require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
			t.Cleanup(func() { _ = c.Close() })
		}
		passes(t, l.client, l.server, []byte(protocolHead), []byte(protocolHead))
		return l
	}
}

func passes(t *testing.T, from, to net.Conn, written, want []byte) {
	t.Helper()
	_, err := from.Write(written)
	require.NoError(t, err)
	got := make([]byte, len(want))
	_, err = io.ReadFull(to, got)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// basic is a frame with a method of that class, on channel 1.
func basic(method byte, args string) []byte {
	return slices.Concat([]byte{1, 0, 1, 0, 0, 0, byte(4 + len(args)), 0, 60, 0, method}, []byte(args), []byte{0xCE}) //nolint:gosec // a few bytes
}

const firstTag = "\x00\x00\x00\x00\x00\x00\x00\x01\x00"

var (
	publish, dropped   = basic(40, "\x00\x00\x01x\x03key\x01"), basic(40, "\x00\x00\x00\x00\x00")
	ack, nack, deliver = basic(80, firstTag), basic(120, firstTag), basic(60, "")
)

func TestAConnectionThatRefusesDoesSoUntilItsClientLeaves(t *testing.T) {
	p, open := brokerProxy(t)
	used, idle := open(), open()
	spoiled := p.Spoil(proxy.Refusing)
	later := open()
	passes(t, later.client, later.server, publish, publish)
	passes(t, used.client, used.server, publish, dropped)
	spoiled.Spare()
	p.Spoil(proxy.Unconfirmed).Spare() // another fault repairs nothing
	passes(t, used.client, used.server, publish, dropped)
	passes(t, used.server, used.client, ack, nack)
	passes(t, idle.client, idle.server, publish, publish)
	passes(t, idle.server, idle.client, ack, ack)

	met, stays := spoiled.Met()
	require.Equal(t, []int{1, 1}, []int{met, stays})
	require.NoError(t, used.client.Close())
	require.Eventually(t, func() bool { _, stays := spoiled.Met(); return stays == 0 }, time.Minute, time.Millisecond)
}

func TestOnlyTheConfirmsAreWithheld(t *testing.T) {
	p, open := brokerProxy(t)
	l := open()
	p.Spoil(proxy.Unconfirmed)
	passes(t, l.client, l.server, publish, dropped)
	passes(t, l.server, l.client, slices.Concat(ack, deliver), deliver)
}

func TestASilentConnectionPassesNothingButItsEnd(t *testing.T) {
	p, open := brokerProxy(t)
	l := open()
	p.Spoil(proxy.Silent)
	_, err := l.client.Write(publish)
	require.NoError(t, err)
	require.NoError(t, l.client.Close())
	got, err := io.ReadAll(l.server)
	require.NoError(t, err)
	require.Empty(t, got)
}

func TestEachChannelGetsOneMethodThatTheBrokerRefuses(t *testing.T) {
	p, open := brokerProxy(t)
	publisher, consumer := open(), open()
	p.Spoil(proxy.ClosingChannels)
	passes(t, publisher.client, publisher.server, slices.Concat(publish, publish), slices.Concat(basic(40, "\x00\x00\x10no-such-exchange\x00\x00"), publish))
	unknownTag := basic(80, "\x7f"+string(bytes.Repeat([]byte{0xff}, 7))+"\x00")
	passes(t, consumer.client, consumer.server, slices.Concat(ack, ack), slices.Concat(unknownTag, ack))
}
