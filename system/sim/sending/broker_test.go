package sending

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"slices"
	"sync"
	"time"

	"mailproof/system/contract"
	"mailproof/system/platform/amqp"
)

// broker is RabbitMQ. It speaks as much of AMQP 0-9-1 as a consumer needs, so that the real consumers run with
// their prefetch, their acks and their resizing. Publishers call it directly.
type broker struct {
	delays []time.Duration // of the retry queues

	mu             sync.Mutex
	queues         map[string][]message
	consumers      []*channel // in the order of their turns
	longestUnacked time.Duration
	maxRequeues    int // of one message
}

type message struct {
	body     []byte
	dueSince int64 // the only header that a worker needs; 0: there is none
	requeues int
}

// channel has at most one consumer.
type channel struct {
	conn       *conn
	number     uint16
	queue, tag string
	prefetch   int
	lastTag    uint64
	unacked    []unacked
}

type unacked struct {
	message
	tag   uint64
	since time.Time
}

// Publish implements [wakeup.Broker].
func (b *broker) Publish(_ context.Context, messages []amqp.Message) []error {
	for _, m := range messages {
		for _, t := range laneTypes {
			if m.RoutingKey != contract.RoutingKey(t) {
				continue
			}
			if m.Exchange == contract.Exchange {
				b.enqueue(t.Queue(), m)
			}
			for _, delay := range b.delays {
				if m.Exchange == contract.RetryExchange(t, delay) {
					time.AfterFunc(delay, func() { b.enqueue(t.Queue(), m) })
				}
			}
		}
	}
	return make([]error, len(messages))
}

func (b *broker) enqueue(queue string, m amqp.Message) {
	dueSince, _ := m.Headers[contract.HeaderDueSince].(int64)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queues[queue] = append(b.queues[queue], message{body: m.Body, dueSince: dueSince})
	b.deliver(queue)
}

// deliver gives the messages of a queue to its consumers in turn, as far as their prefetch allows.
func (b *broker) deliver(queue string) {
	for len(b.queues[queue]) > 0 {
		i := slices.IndexFunc(b.consumers, func(c *channel) bool { return c.queue == queue && len(c.unacked) < c.prefetch })
		if i < 0 {
			return
		}
		c, m := b.consumers[i], b.queues[queue][0]
		b.consumers = append(slices.Delete(b.consumers, i, i+1), c)
		b.queues[queue] = b.queues[queue][1:]
		c.lastTag++
		c.unacked = append(c.unacked, unacked{m, c.lastTag, time.Now()})
		c.send(methodFrame, basicDeliver, c.tag, c.lastTag, m.requeues > 0, "", "")
		c.sendHeader(m)
		c.send(bodyFrame, m.body)
	}
}

func (c *channel) sendHeader(m message) {
	if m.dueSince == 0 {
		c.send(headerFrame, uint16(basicClass), uint16(0), uint64(len(m.body)), uint16(0))
		return
	}
	const hasTable, tableSize = uint16(0x2000), uint32(len(contract.HeaderDueSince) + 10)
	c.send(headerFrame, uint16(basicClass), uint16(0), uint64(len(m.body)), hasTable, tableSize, contract.HeaderDueSince, byte('l'), m.dueSince)
}

const (
	methodFrame, headerFrame, bodyFrame = 1, 2, 3
	frameEnd                            = 0xCE
)

// A method is its class in the upper half, and its number in the lower. Its reply has the next number.
const (
	connectionClass, channelClass, basicClass = 10, 20, 60

	connectionStart uint32 = connectionClass<<16 | 10
	connectionTune  uint32 = connectionClass<<16 | 30
	connectionOpen  uint32 = connectionClass<<16 | 40
	connectionClose uint32 = connectionClass<<16 | 50
	channelOpen     uint32 = channelClass<<16 | 10
	channelClose    uint32 = channelClass<<16 | 40
	basicQos        uint32 = basicClass<<16 | 10
	basicConsume    uint32 = basicClass<<16 | 20
	basicCancel     uint32 = basicClass<<16 | 30
	basicDeliver    uint32 = basicClass<<16 | 60
	basicAck        uint32 = basicClass<<16 | 80
	basicNack       uint32 = basicClass<<16 | 120
)

// send writes one frame. A string becomes a short string.
func (c *channel) send(kind byte, fields ...any) {
	var payload []byte
	for _, field := range fields {
		if text, ok := field.(string); ok {
			payload = append(append(payload, byte(len(text))), text...)
			continue
		}
		payload, _ = binary.Append(payload, binary.BigEndian, field)
	}
	frame := binary.BigEndian.AppendUint16([]byte{kind}, c.number)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(payload)))
	_, _ = c.conn.Write(append(append(frame, payload...), frameEnd))
}

func (b *broker) serve(c *conn) {
	defer c.close()
	in := bufio.NewReader(c)
	_, _ = in.Discard(len("AMQP\x00\x00\x09\x01"))
	channels := map[uint16]*channel{0: {conn: c}}
	const emptyTable = uint32(0)
	channels[0].send(methodFrame, connectionStart, []byte{0, 9}, emptyTable, uint32(5), []byte("PLAIN"), uint32(5), []byte("en_US"))
	for {
		var head [7]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return
		}
		payload := make([]byte, binary.BigEndian.Uint32(head[3:])+1)
		if _, err := io.ReadFull(in, payload); err != nil {
			return
		}
		number := binary.BigEndian.Uint16(head[1:])
		if channels[number] == nil {
			channels[number] = &channel{conn: c, number: number}
		}
		if head[0] == methodFrame {
			b.handle(channels[number], binary.BigEndian.Uint32(payload), payload[4:])
		}
	}
}

func (b *broker) handle(c *channel, method uint32, args []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ok := method + 1
	switch method {
	case connectionStart + 1:
		c.send(methodFrame, connectionTune, uint16(2047), uint32(128<<10), uint16(0))
	case connectionOpen:
		c.send(methodFrame, ok, "")
	case connectionClose:
		c.send(methodFrame, ok)
	case channelOpen:
		c.lastTag = 0
		c.send(methodFrame, ok, uint32(0))
	case basicQos:
		c.prefetch = int(binary.BigEndian.Uint16(args[4:]))
		c.send(methodFrame, ok)
	case basicConsume:
		c.queue, args = shortString(args[2:])
		c.tag, _ = shortString(args)
		c.send(methodFrame, ok, c.tag)
		b.consumers = append(b.consumers, c)
	case basicCancel:
		b.cancel(c)
		c.send(methodFrame, ok, c.tag)
	case channelClose:
		b.cancel(c)
		b.requeue(c, c.settle(c.lastTag, true))
		c.send(methodFrame, ok)
	case basicAck:
		if len(c.unacked) > 0 {
			b.longestUnacked = max(b.longestUnacked, time.Since(c.unacked[0].since))
		}
		c.settle(binary.BigEndian.Uint64(args), args[8]&1 == 1)
	case basicNack:
		b.requeue(c, c.settle(binary.BigEndian.Uint64(args), args[8]&1 == 1))
	}
	b.deliver(c.queue)
}

func shortString(args []byte) (text string, rest []byte) {
	end := 1 + int(args[0])
	return string(args[1:end]), args[end:]
}

func (b *broker) cancel(c *channel) {
	b.consumers = slices.DeleteFunc(b.consumers, func(other *channel) bool { return other == c })
}

// settle removes the deliveries that an ack or a nack names, and returns their messages.
func (c *channel) settle(tag uint64, multiple bool) (settled []message) {
	c.unacked = slices.DeleteFunc(c.unacked, func(u unacked) bool {
		named := u.tag == tag || multiple && u.tag < tag
		if named {
			settled = append(settled, message{body: u.body, dueSince: u.dueSince, requeues: u.requeues + 1})
		}
		return named
	})
	return settled
}

func (b *broker) requeue(c *channel, messages []message) {
	for _, m := range messages {
		b.maxRequeues = max(b.maxRequeues, m.requeues)
	}
	b.queues[c.queue] = append(messages, b.queues[c.queue]...)
}
