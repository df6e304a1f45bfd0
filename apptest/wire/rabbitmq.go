package wire

import (
	"cmp"
	"encoding/binary"
	"maps"
	"regexp"
	"slices"

	"mailproof/apptest/joblog"
)

// Frames and methods of AMQP 0-9-1; a method is its class and its number.
const (
	methodFrame, headerFrame, bodyFrame, heartbeatFrame = 1, 2, 3, 8

	channelOpen, channelClose               = 20<<16 | 10, 20<<16 | 40
	queueDeclare                            = 50<<16 | 10
	basicConsume, basicConsumeOK            = 60<<16 | 20, 60<<16 | 21
	basicPublish, basicReturn, basicDeliver = 60<<16 | 40, 60<<16 | 50, 60<<16 | 60
	basicGet, basicGetOK                    = 60<<16 | 70, 60<<16 | 71
	basicAck, basicReject, basicNack        = 60<<16 | 80, 60<<16 | 90, 60<<16 | 120
	confirmSelect                           = 85<<16 | 10
	txSelect, txCommit, txCommitOK          = 90<<16 | 10, 90<<16 | 20, 90<<16 | 21
	txRollback                              = 90<<16 | 30
)

// rabbitMQ reads AMQP 0-9-1. A message is held at its last frame, before which nobody acts on it.
// A publish with confirms is held from its first frame, so that it can be replaced.
type rabbitMQ struct {
	*session
	started    bool
	channels   map[uint16]*channel
	remembered int      // messages in the unacked of all channels
	held       *channel // see [rabbitMQ.hold]
}

type channel struct {
	publishing, arriving *content

	confirms    bool
	published   uint64
	unconfirmed map[uint64]*Step
	rejected    bool // a hook has rejected a publish

	transactional bool
	writes        []string // since the last commit
	data          []byte
	committing    *Step

	autoAck    map[string]bool // by consumer
	askedNoAck bool            // in the latest consume or get
	unacked    map[uint64]*content
}

// content is a message whose frames are passing.
type content struct {
	target string
	route  string // its exchange and routing key
	tag    uint64
	noAck  bool
	left   uint64 // bytes of its body
	data   []byte
	body   uint64 // identifies it, by a frame of its body
	job    *joblog.Entry
}

type frame struct {
	kind    byte
	channel uint16
	size    uint64
	method  uint64
	fields
}

func newRabbitMQ(s *session) reader { return &rabbitMQ{session: s, channels: map[uint16]*channel{}} }

// amqpFailure is connection.close with 320, CONNECTION_FORCED, as from a broker that shuts down.
var amqpFailure = slices.Concat(
	[]byte{methodFrame, 0, 0, 0, 0, 0, byte(11 + len(failure)), 0, 10, 0, 50, 320 >> 8, 320 & 0xff, byte(len(failure))},
	[]byte(failure), []byte{0, 0, 0, 0, 0xce},
)

func (r *rabbitMQ) frame(from *pipe) (frame, error) {
	head, err := from.take(7, 7)
	if err != nil {
		return frame{}, err
	}
	f := frame{kind: head[0], channel: binary.BigEndian.Uint16(head[1:])}
	if !slices.Contains([]byte{methodFrame, headerFrame, bodyFrame, heartbeatFrame}, f.kind) {
		return f, r.foreign()
	}
	f.size = uint64(binary.BigEndian.Uint32(head[3:]))
	if f.fields, err = from.take(int(f.size)+1, int(min(f.size, maxPart))); f.kind == methodFrame {
		f.method = f.big(4)
	}
	return f, err
}

// channelOf returns the state of a frame's channel. Beyond the limit of channels it is forgotten.
func (r *rabbitMQ) channelOf(f frame) *channel {
	c := r.channels[f.channel]
	if c == nil {
		c = &channel{unconfirmed: map[uint64]*Step{}, autoAck: map[string]bool{}, unacked: map[uint64]*content{}}
		remember(r.channels, f.channel, c)
	}
	return c
}

// complete adds a frame to a message, and reports whether it was the last.
func (r *rabbitMQ) complete(c *content, f frame) bool {
	switch {
	case c == nil || f.kind == heartbeatFrame:
		return false
	case f.kind == headerFrame:
		f.skip(4)
		c.left = f.big(8)
	default:
		c.left, c.body = c.left-min(c.left, f.size), cmp.Or(c.body, joblog.ID(f.fields))
	}
	c.data = r.keep(c.data, f.fields)
	return c.left == 0
}

func (r *rabbitMQ) header() error {
	if r.startsTLS() {
		return r.encrypted()
	}
	header, err := r.up.take(8, 8)
	if err != nil {
		return err
	}
	if r.started = true; string(header[:5]) != "AMQP\x00" || header[5] == 1 && header[6] == 0 {
		return r.giveUp("the connection does not use AMQP 0-9-1")
	}
	return r.send(nil)
}

func (r *rabbitMQ) request() error {
	if !r.started {
		return r.header()
	}
	f, err := r.frame(r.up)
	if err != nil {
		return err
	}
	if err := r.crowded(); err != nil {
		return err
	}
	var step *Step
	r.mu.Lock()
	c := r.channelOf(f)
	message := c.publishing
	held := r.hold(c, f)
	if f.kind == methodFrame {
		step = r.clientMethod(c, f)
	} else if r.complete(message, f) {
		r.held = nil
		step = r.publish(c, held)
	}
	r.mu.Unlock()
	switch {
	case r.held != nil:
		return nil
	case step == nil:
		return r.send(nil)
	case step.NoReply:
		return r.sendUnanswered(amqpFailure, step)
	case f.kind != methodFrame:
		return r.sendConfirmed(c, f.channel, message, step)
	}
	return r.send(amqpFailure, step)
}

// generated matches what differs from run to run in the name of a queue or an exchange.
var generated = regexp.MustCompile(`amq\.(gen|rabbitmq\.reply-to).*|[0-9a-fA-F-]{8,}|[0-9]+`)

func (r *rabbitMQ) clientMethod(c *channel, f frame) *Step {
	switch f.method {
	case channelOpen:
		r.remembered -= len(c.unacked)
		delete(r.channels, f.channel)
	case queueDeclare:
		r.declareQueue(f)
	case confirmSelect:
		c.confirms = true
	case txSelect:
		c.transactional = true
	case basicPublish:
		f.skip(2)
		exchange, key := f.shortString(), f.shortString()
		target := cmp.Or(exchange, key) // without an exchange, the key is the name of the queue
		c.publishing = &content{target: generated.ReplaceAllString(target, "*"), route: routeOf(exchange, key), data: []byte(key)}
	case basicConsume:
		f.skip(2)
		_, consumer := f.shortString(), f.shortString()
		c.askedNoAck = f.big(1)&2 != 0
		remember(c.autoAck, consumer, c.askedNoAck)
	case basicGet:
		f.skip(2)
		f.shortString()
		c.askedNoAck = f.big(1)&1 != 0
	case basicAck, basicNack, basicReject:
		return r.settle(c, f)
	case txCommit, txRollback:
		names, data := c.writes, c.data
		if c.writes, c.data = nil, nil; f.method == txCommit && len(names) > 0 {
			c.committing = r.begin("RabbitMQ commit", data)
			c.committing.Writes, c.committing.Job = names, true
			r.waiting.Add(1)
			return c.committing
		}
	}
	return nil
}

func routeOf(exchange, key string) string {
	if exchange == "" || key == "" || exchange == key {
		return cmp.Or(exchange, key)
	}
	return exchange + "/" + key
}

// arrival reads the end of basic.deliver or basic.get-ok.
func arrival(f frame, noAck bool) *content {
	tag := f.big(8)
	f.skip(1)
	return &content{tag: tag, noAck: noAck, route: routeOf(f.shortString(), f.shortString())}
}

func (s *Step) carries(message *content) {
	s.Target, s.Task, s.Job = withoutIDs(message.route), taskIn(message.data), true
}

func (r *rabbitMQ) publish(c *channel, refusable bool) *Step {
	message := c.publishing
	c.publishing = nil
	if !c.confirms {
		r.queueJob(message, message.route)
	}
	if c.transactional {
		c.writes, c.data = withName(c.writes, "publish to "+message.target), r.keep(c.data, message.data)
		return nil
	}
	step := r.begin("RabbitMQ publish", message.data)
	step.Writes, step.NoReply = []string{"publish to " + message.target}, !c.confirms
	step.carries(message)
	if c.confirms {
		step.Refusable = refusable
		c.published++
		c.unconfirmed[c.published] = step
		r.waiting.Add(1)
	}
	return step
}

// covered returns the keys that an ack, nack or reject is about.
func covered[V any](m map[uint64]V, f frame) []uint64 {
	tag, multiple := f.big(8), f.big(1)&1 != 0 && f.method != basicReject
	if multiple {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(k uint64) bool { return tag != 0 && k > tag })
	}
	if _, ok := m[tag]; ok {
		return []uint64{tag}
	}
	return nil
}

func (r *rabbitMQ) settle(c *channel, f frame) *Step {
	name := map[uint64]string{basicAck: "ack", basicNack: "nack", basicReject: "reject"}[f.method]
	var data []byte
	last := &content{}
	for _, tag := range covered(c.unacked, f) {
		last = c.unacked[tag]
		r.settleJob(last, f)
		data = r.keep(data, last.data)
		delete(c.unacked, tag)
		r.remembered--
	}
	if c.transactional {
		c.writes, c.data = withName(c.writes, name), r.keep(c.data, data)
		return nil
	}
	step := r.begin("RabbitMQ "+name, data)
	step.NoReply = true
	step.carries(last)
	return step
}

func (r *rabbitMQ) reply() error {
	f, err := r.frame(r.down)
	if err != nil {
		return err
	}
	var steps []*Step
	r.mu.Lock()
	if c := r.channelOf(f); f.kind == methodFrame {
		steps = r.serverMethod(c, f)
		r.waiting.Add(-int64(len(steps)))
	} else if r.complete(c.arriving, f) {
		steps = r.deliver(c)
	}
	r.mu.Unlock()
	return r.answer(r.down, steps...)
}

func (r *rabbitMQ) serverMethod(c *channel, f frame) []*Step {
	switch f.method {
	case basicConsumeOK:
		if consumer := f.shortString(); c.askedNoAck {
			remember(c.autoAck, consumer, true)
		}
	case basicDeliver:
		consumer := f.shortString()
		c.arriving = arrival(f, c.autoAck[consumer])
	case basicGetOK:
		c.arriving = arrival(f, c.askedNoAck)
	case basicReturn: // no queue took a message; only with one unconfirmed is it certain which
		if step := c.unconfirmed[c.published]; step != nil && len(c.unconfirmed) == 1 {
			step.Effect = Refused
		}
	case basicAck:
		if c.rejected {
			r.down.replace(c.singleConfirms(f))
		}
		return c.confirm(covered(c.unconfirmed, f), Changed)
	case basicNack:
		return c.confirm(covered(c.unconfirmed, f), Refused)
	case txCommitOK:
		return c.commit(Changed)
	case channelClose: // an error; earlier messages may have been stored
		return append(c.confirm(slices.Sorted(maps.Keys(c.unconfirmed)), Unanswered), c.commit(Refused)...)
	}
	return nil
}

func (c *channel) confirm(tags []uint64, effect Effect) (steps []*Step) {
	for _, tag := range tags {
		step := c.unconfirmed[tag]
		delete(c.unconfirmed, tag)
		if step.Effect == "" {
			step.Effect = effect
		}
		steps = append(steps, step)
	}
	return steps
}

func (c *channel) commit(effect Effect) []*Step {
	step := c.committing
	if c.committing = nil; step == nil {
		return nil
	}
	step.Effect = effect
	return []*Step{step}
}

// deliver returns a step for a message that needs no ack: the broker has already deleted it.
func (r *rabbitMQ) deliver(c *channel) []*Step {
	message := c.arriving
	c.arriving = nil
	r.takeJob(message)
	if message.noAck {
		step := r.begin("RabbitMQ deliver", message.data)
		step.Takes, step.Effect = true, Changed
		step.carries(message)
		return []*Step{step}
	}
	if r.remembered < maxItems {
		c.unacked[message.tag] = message
		r.remembered++
	}
	return nil
}
