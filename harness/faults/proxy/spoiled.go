package proxy

import (
	"encoding/binary"
	"math"
	"slices"
	"sync"
)

// Spoilage is what goes wrong on a connection to RabbitMQ that stays open.
type Spoilage uint8

const (
	// Silent passes nothing, as a node that is cut off from its cluster or a half-open connection.
	Silent Spoilage = iota + 1
	// Unconfirmed loses each message that is published, and confirms none.
	Unconfirmed
	// Refusing loses each message that is published, and answers with a nack.
	Refusing
	// ClosingChannels makes the broker close each channel at its next publish or ack.
	ClosingChannels
)

// Spoiled are the connections that were open when [Proxy.Spoil] was called. New ones work.
type Spoiled struct {
	how Spoilage

	mu     sync.Mutex
	met    map[*session][]uint16 // the connections that have noticed it, and their channels
	spared bool
}

// Spoil breaks the connections that are open. One that is affected stays broken until its client closes it.
func (p *Proxy) Spoil(how Spoilage) *Spoiled {
	spoiled := &Spoiled{how: how, met: map[*session][]uint16{}}
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := range p.sessions {
		if earlier := s.spoiled.Load(); earlier == nil || !earlier.holds(s) {
			s.spoiled.Store(spoiled)
		}
	}
	return spoiled
}

// Spare lets the connections work that have not noticed anything yet. It closes no more channels either.
func (d *Spoiled) Spare() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spared = true
}

// Met returns how many connections have noticed it, and how many of these still cannot work.
func (d *Spoiled) Met() (all, open int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for s := range d.met {
		select {
		case <-s.gone:
		default:
			if d.how != ClosingChannels {
				open++
			}
		}
	}
	return len(d.met), open
}

func (d *Spoiled) holds(s *session) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.how != ClosingChannels && d.met[s] != nil
}

// meets reports whether this frame is spoiled.
func (d *Spoiled) meets(s *session, frame []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	channel, known := binary.BigEndian.Uint16(frame[1:]), d.met[s]
	seen := slices.Contains(known, channel)
	if d.spared && known == nil || d.how == ClosingChannels && (d.spared || seen) {
		return false
	}
	if !seen {
		d.met[s] = append(known, channel)
	}
	return true
}

// request returns what the broker gets in place of a frame. d may be nil.
func (d *Spoiled) request(s *session, frame []byte) []byte {
	switch method := methodOf(frame); {
	case d == nil:
	case d.how == Silent && d.meets(s, frame):
		return nil
	case d.how == ClosingChannels && method == basicAck && d.meets(s, frame):
		binary.BigEndian.PutUint64(frame[frameHead+4:], math.MaxInt64) // no delivery has this tag
	case d.how == ClosingChannels && method == basicPublish && d.meets(s, frame):
		return publishedTo(frame, "no-such-exchange")
	case method == basicPublish && d.meets(s, frame):
		return publishedTo(frame, "")
	}
	return frame
}

// answer returns what the client gets in place of a frame. d may be nil.
func (d *Spoiled) answer(s *session, frame []byte) []byte {
	switch {
	case d == nil:
	case d.how == Silent && d.meets(s, frame), d.how == Unconfirmed && methodOf(frame) == basicAck && d.holds(s):
		return nil
	case d.how == Refusing && methodOf(frame) == basicAck && d.holds(s):
		binary.BigEndian.PutUint32(frame[frameHead:], basicNack)
	}
	return frame
}

// publishedTo returns a basic.publish without a routing key and not mandatory. The default exchange drops such a message.
func publishedTo(frame []byte, exchange string) []byte {
	const reserved = 2
	end := frame[len(frame)-1]
	frame = append(frame[:frameHead+4+reserved], byte(len(exchange))) //nolint:gosec // a short name of this file
	frame = append(append(frame, exchange...), 0, 0)
	binary.BigEndian.PutUint32(frame[3:], uint32(len(frame)-frameHead)) //nolint:gosec // a few bytes
	return append(frame, end)
}
