package contract

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// MailType is the kind of a notification; it decides lane, policy and queue (M6-06).
type MailType string

const (
	TicketConfirmation MailType = "TICKET_CONFIRMATION"
	Marketing          MailType = "MARKETING"
	Transactional      MailType = "TRANSACTIONAL" // an email that a [Request] asked for
	Urgent             MailType = "URGENT"        // the same, if it is urgent
	TextMessage        MailType = "SMS"           // a ticket or a request
	UrgentTextMessage  MailType = "URGENT_SMS"
)

// MailTypes returns all types.
func MailTypes() []MailType {
	return []MailType{TicketConfirmation, Marketing, Transactional, Urgent, TextMessage, UrgentTextMessage}
}

// Lane is the short name of a type in queue names, metrics and logs.
func (t MailType) Lane() string {
	switch t {
	case Marketing:
		return "marketing"
	case Transactional:
		return "transactional"
	case Urgent:
		return "urgent"
	case TextMessage:
		return "sms"
	case UrgentTextMessage:
		return "urgent-sms"
	default:
		return "ticket"
	}
}

// Channel is how notifications of this type travel.
func (t MailType) Channel() Channel {
	if t == TextMessage || t == UrgentTextMessage {
		return SMS
	}
	return Email
}

// IsUrgent reports whether the type goes before the others of its channel.
func (t MailType) IsUrgent() bool { return t == Urgent || t == UrgentTextMessage }

// Channel is how a notification travels.
type Channel string

const (
	Email Channel = "EMAIL"
	SMS   Channel = "SMS"
)

// CheckChannels refuses a list with an unknown or a repeated channel.
func CheckChannels(channels []Channel) error {
	for i, c := range channels {
		if c != Email && c != SMS {
			return fmt.Errorf("must be EMAIL or SMS, not %.40q", c)
		}
		if slices.Contains(channels[:i], c) {
			return fmt.Errorf("must not name %s twice", c)
		}
	}
	return nil
}

// Exchange is the topic exchange that every notification is published to.
const Exchange = "notify.x"

// Main queues and the dead-letter queue, all quorum (M6-03, M6-04, AC2). [MailType.Queue] names all main queues.
const (
	QueueTicket    = "q.notify.ticket"
	QueueMarketing = "q.notify.marketing"
	QueueDLQ       = "q.notify.dlq"
	ExchangeDLQ    = "notify.dlx"
)

// Queue is the main queue of the type's lane.
func (t MailType) Queue() string { return "q.notify." + t.Lane() }

// RoutingKey is the key under which a notification of this type is published to
// [Exchange]. It is kept in the retry queues, so that an expired message returns by
// the same binding.
func RoutingKey(t MailType) string {
	return "notify." + t.Lane() + "." + strings.ToLower(string(t.Channel()))
}

// RetryQueue returns the name of a retry queue, such as "q.notify.retry.10s" for tickets. Each lane has
// its own, because messages leave a queue in order and a ticket would wait behind 50,000 marketing emails.
func RetryQueue(t MailType, delay time.Duration) string {
	if t.Queue() == QueueTicket {
		return "q.notify.retry." + DelayName(delay)
	}
	return "q.notify.retry." + t.Lane() + "." + DelayName(delay)
}

// RetryExchange is the topic exchange in front of one retry queue, bound with "#".
func RetryExchange(t MailType, delay time.Duration) string {
	return "notify.retry." + t.Lane() + "." + DelayName(delay)
}

// DelayName writes a delay the way queue names do: "200ms", "10s", "1m", "5m".
func DelayName(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
