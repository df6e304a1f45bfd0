package amqp

import (
	"context"
	"errors"
	"time"
)

var errRemoved = errors.New("the consumer is no longer needed")

// Resize sets the number of consumers, within [ConsumerConfig.Consumers] and
// [ConsumerConfig.MaxConsumers], and does not wait for the broker. A consumer that is removed
// requeues what no handler has seen, and keeps its channel until its handlers have returned.
// Added consumers do not count for [Consumer.Connected], and none is added beyond the broker's limit of channels.
func (c *Consumer) Resize(consumers int) {
	c.size.Store(int64(consumers))
	for _, resized := range c.resized {
		select {
		case resized <- struct{}{}:
		default: // it has not read the last change yet
		}
	}
}

// added reports whether only [Consumer.Resize] makes cc consume.
func (cc *channelConsumer) added() bool { return cc.resized != nil }

func (cc *channelConsumer) needed() bool { return !cc.added() || int64(cc.n) < cc.c.size.Load() }

// consumeWhileNeeded consumes whenever cc is needed, until its channel fails or sess ends.
func (cc *channelConsumer) consumeWhileNeeded(sess context.Context, conn *Connection) error {
	if !cc.added() {
		return cc.consume(sess, conn)
	}
	for sess.Err() == nil {
		var quota channelQuota
		if cc.needed() {
			quota = cc.c.quota
		}
		select {
		case <-cc.resized:
		case <-sess.Done():
		case quota <- struct{}{}:
			err := cc.consume(sess, conn)
			go quota.releaseAfter(cc.session, conn)
			if !errors.Is(err, errRemoved) {
				return err
			}
		}
	}
	return context.Cause(sess)
}

// closeAfterHandlers closes the channel when all its handlers have returned, also those that have left their place.
// That can take minutes, in which the consumer may go on with a new channel.
func (s *channelSession) closeAfterHandlers(conn *Connection) {
	for s.working.Load() > 0 {
		time.Sleep(50 * time.Millisecond)
	}
	s.close(conn)
}
