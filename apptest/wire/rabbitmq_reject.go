package wire

import (
	"encoding/binary"
	"slices"
)

// A publish is rejected in two parts. The broker gets an empty message for a queue that does not exist, which it
// drops and confirms. The client gets that confirm as basic.nack. So both count the same delivery tags.

func amqpFrame(kind byte, channel uint16, payload []byte) []byte {
	head := binary.BigEndian.AppendUint16([]byte{kind}, channel)
	head = binary.BigEndian.AppendUint32(head, uint32(len(payload)))
	return slices.Concat(head, payload, []byte{0xce})
}

// unroutable returns the frames of that empty message.
func unroutable(channel uint16) []byte {
	method := binary.BigEndian.AppendUint32(nil, basicPublish)
	method = append(method, 0, 0, 0, byte(len(failure))) // a reserved field, the default exchange, and the key's length
	method = append(method, failure...)
	method = append(method, 0) // not mandatory

	header := make([]byte, 14) // no body, and no properties
	binary.BigEndian.PutUint16(header, basicPublish>>16)
	return append(amqpFrame(methodFrame, channel, method), amqpFrame(headerFrame, channel, header)...)
}

// hold reports whether r.up holds all frames so far of a publish with confirms, and nothing else. f is the frame
// that was just read. Any frame in between ends the hold, so that it neither waits nor changes its place.
func (r *rabbitMQ) hold(c *channel, f frame) bool {
	begins := r.held == nil && c.confirms && f.method == basicPublish
	isContent := f.kind == headerFrame || f.kind == bodyFrame
	continues := r.held == c && isContent && !r.up.spilled
	r.held = nil
	if begins || continues {
		r.held = c
	}
	return r.held != nil
}

// sendConfirmed is send for a publish with confirms, whose last frame has come on the channel with this number.
func (r *rabbitMQ) sendConfirmed(c *channel, number uint16, message *content, step *Step) error {
	action, _ := r.before(step)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case action == Pass:
		r.queueJob(message, message.route)
	case action == Reject && step.Refusable:
		c.rejected = true
		r.up.replace(unroutable(number))
		action = Pass
	}
	return r.act(action, amqpFailure)
}

// singleConfirms returns a confirm for each message that the broker's ack covers, which for a rejected one is a nack.
// An ack of several messages would cover that one too, and some clients let it overrule an earlier nack.
func (c *channel) singleConfirms(ack frame) (frames []byte) {
	for _, tag := range covered(c.unconfirmed, ack) {
		method := uint32(basicAck)
		if c.unconfirmed[tag].Effect == NotSent {
			method = basicNack
		}
		payload := binary.BigEndian.AppendUint32(nil, method)
		payload = binary.BigEndian.AppendUint64(payload, tag)
		frames = append(frames, amqpFrame(methodFrame, ack.channel, append(payload, 0))...)
	}
	return frames
}
