package amqp

import (
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// spareChannels are left to probes, declarations, and consumers that replace their channel.
const spareChannels = 8

// channelQuota has a token for each channel that the added consumers of a connection have open. A removed
// consumer's channel counts until it is closed.
type channelQuota chan struct{}

// newQuota keeps a connection below the channel_max that it has negotiated, and below what [Consumer.learnLimit] found.
func (c *Consumer) newQuota(conn *Connection) channelQuota {
	free := int(conn.Config.ChannelMax) - c.cfg.Consumers - spareChannels
	return make(channelQuota, max(0, min(free, c.maxAdded)))
}

// releaseAfter returns the token of a session when its channel is closed. If the whole connection is closed,
// the tokens stay, and say how many channels it had.
func (q channelQuota) releaseAfter(s *channelSession, conn *Connection) {
	if s.ch != nil {
		for range s.closed { // it is closed with the channel
		}
	}
	if !conn.IsClosed() {
		<-q
	}
}

// learnLimit halves the added channels if the broker has closed a connection for having too many. RabbitMQ does
// not announce the limits of a node or a user, and other connections need a part of them. The result holds until the
// process restarts, because each further try would cost the connection again.
func (c *Consumer) learnLimit(closed *amqp091.Error, added int) {
	isChannelLimit := closed != nil && closed.Code == amqp091.NotAllowed && strings.Contains(closed.Reason, "channel")
	if !isChannelLimit || added == 0 {
		return
	}
	c.maxAdded = added / 2
	c.cfg.Log.Warn("RabbitMQ allows no more channels, so this queue gets fewer consumers: raise the limit, then restart this process",
		"queue", c.cfg.Queue, "max_consumers", c.cfg.Consumers+c.maxAdded, "error", closed)
}
