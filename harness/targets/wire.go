package targets

import (
	"slices"
	"strings"
	"time"
)

// The topics, queues and JSON of the pipeline, as its releases have them. The harness has its own copy, so a
// change to one of them breaks a run, as it would break a user's producer or dashboard.

const (
	topicBookingEvents = "booking.events"
	topicMailEvents    = "mail.events"

	exchangeMain = "notify.x"
	exchangeDLQ  = "notify.dlx"

	queueTicket    = "q.notify.ticket"
	queueMarketing = "q.notify.marketing"
	queueChunks    = "q.notify.campaign"
	queueDLQ       = "q.notify.dlq"
	queueProbe     = "q.notify.probe"

	// maxChunk is the most emails that one message of queueChunks names.
	maxChunk = 250
	// headerReason says why a message is a dead letter.
	headerReason = "x-reason"

	eventConfirmed = "BookingConfirmed"
	eventCancelled = "BookingCancelled"
)

// emailRoutingKey is the routing key of a lane of emails, such as "ticket".
func emailRoutingKey(lane string) string { return "notify." + lane + ".email" }

func retryExchange(lane string, delay time.Duration) string {
	return "notify.retry." + lane + "." + delayName(delay)
}

func retryQueue(lane string, delay time.Duration) string {
	if lane == "ticket" {
		return "q.notify.retry." + delayName(delay)
	}
	return "q.notify.retry." + lane + "." + delayName(delay)
}

// QueueNames returns the queues of a notifyd with these lanes, such as "ticket", and these retry delays.
func QueueNames(lanes []string, retryDelays []time.Duration) []string {
	names := []string{queueChunks, queueDLQ, queueProbe}
	for _, lane := range lanes {
		names = append(names, "q.notify."+lane)
		for _, delay := range retryDelays {
			names = append(names, retryQueue(lane, delay))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// delayName writes a delay without the zero units at its end: "200ms", "1m", "1m30s", "2h".
func delayName(delay time.Duration) string {
	name := delay.String()
	if delay >= time.Minute && delay%time.Minute == 0 {
		name = strings.TrimSuffix(name, "0s")
	}
	if delay >= time.Hour && delay%time.Hour == 0 {
		name = strings.TrimSuffix(name, "0m")
	}
	return name
}

// bookingEvent has the required fields of a booking's record on the topic.
type bookingEvent struct {
	EventID    string    `json:"event_id"`
	EventType  string    `json:"event_type"`
	Version    int       `json:"version"`
	OccurredAt time.Time `json:"occurred_at"`
	BookingID  string    `json:"booking_id"`
	Generation int       `json:"generation"`
	DedupeKey  string    `json:"dedupe_key"`
	Data       struct {
		Recipient string `json:"recipient"`
	} `json:"data"`
}

// wakeUpMessage has the fields that name the email of a message in RabbitMQ.
type wakeUpMessage struct {
	NotificationID string `json:"notificationId"`
	DedupeKey      string `json:"dedupeKey"`
}

// offerTemplate is the built-in template of a campaign, and offerData is what it shows one recipient.
const offerTemplate = "offer"

type offerData struct {
	Headline string `json:"headline"`
	Text     string `json:"text"`
	Name     string `json:"name,omitempty"`
	Locale   string `json:"locale,omitempty"`
	Link     string `json:"link,omitempty"`
}
