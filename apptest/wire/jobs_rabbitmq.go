package wire

import (
	"bytes"
	"cmp"
	"time"

	"mailproof/apptest/joblog"
)

// milliseconds reads an integer of an AMQP table, 0 if there is none with this name.
func milliseconds(table []byte, name string) time.Duration {
	_, rest, _ := bytes.Cut(table, append([]byte{byte(len(name))}, name...))
	f := fields(rest)
	size := map[string]int{"b": 1, "B": 1, "s": 2, "u": 2, "U": 2, "I": 4, "i": 4, "l": 8, "L": 8}[string(f.next(1))]
	return time.Duration(f.big(size)) * time.Millisecond
}

// declareQueue remembers a delay queue: one whose messages go on to an exchange when they expire.
func (r *rabbitMQ) declareQueue(f frame) {
	f.skip(2)
	name := withoutIDs(f.shortString())
	if !bytes.Contains(f.fields, []byte("x-dead-letter-exchange")) {
		if passive := f.big(1)&1 != 0; !passive {
			r.proxy.plainQueues.Store(name, true)
		}
		return
	}
	ttl := milliseconds(f.fields, "x-message-ttl")
	r.proxy.delays.Store(name, ttl)
	if ttl > 0 {
		r.proxy.delays.Store(anyQueue, ttl)
	}
}

// anyQueue stands for the latest delay queue, where bindings decide which one gets a message.
const anyQueue = ""

func (r *rabbitMQ) delayOf(queue string) (ttl time.Duration, declared bool) {
	stored, declared := r.proxy.delays.Load(queue)
	ttl, _ = stored.(time.Duration)
	return ttl, declared
}

// queueJob notes a message that is published, or that returns to the broker.
func (r *rabbitMQ) queueJob(message *content, route string) {
	if r.proxy.config.Jobs == nil {
		return
	}
	e := r.newJob(route, message.data, len(message.data) < maxPart)
	ttl, declared := r.delayOf(e.Queue)
	_, plain := r.proxy.plainQueues.Load(e.Queue)
	if !declared && !plain && joblog.IsForRetries(route) {
		ttl, _ = r.delayOf(anyQueue)
	}
	e.ID, e.Served = message.body, declared
	e.TTL = cmp.Or(milliseconds(message.data, "x-delay"), ttl)
	e.Unread = plain && !declared && e.TTL == 0 // a queue that was declared elsewhere may have a TTL
	r.addJob(e, false)
}

// takeJob notes a delivery.
func (r *rabbitMQ) takeJob(message *content) {
	r.updateJobs(func(e *joblog.Entry, now int64) bool {
		if e.ID == message.body && e.Taken == 0 {
			r.take(e, now)
			e.Popped, message.job = message.noAck, e
		}
		return message.job == nil
	})
}

// settleJob notes an ack, nack or reject. Without requeue, a message is retried only through a delay queue.
func (r *rabbitMQ) settleJob(message *content, f frame) {
	r.updateJobs(func(e *joblog.Entry, _ int64) bool {
		e.Finished = e == message.job
		return !e.Finished
	})
	f.skip(8)
	flags := f.big(1)
	requeue := f.method == basicReject && flags&1 != 0 || f.method == basicNack && flags&2 != 0
	if _, delays := r.delayOf(anyQueue); requeue {
		r.queueJob(message, message.route)
	} else if f.method != basicAck && delays {
		r.queueJob(message, "delay-queue")
	}
}
