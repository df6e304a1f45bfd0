// Package wakeup publishes wake-up messages: RabbitMQ messages that tell a worker
// which row to read.
//
// The row is the source of truth, so a duplicate or a lost message changes nothing.
// [Publisher.Publish] returns nil only when the broker has confirmed and routed every
// message; until then it publishes the missing ones again.
//
// It must not read or write rows.
package wakeup

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

// Message returns the wake-up message of a row, addressed to the main queue.
func Message(r delivery.Row) amqp.Message {
	m := WithBody(r.Type, body(r), r.EventIDText(), r.Attempts)
	since := r.CreatedAt
	if r.SendAfter != nil && r.SendAfter.After(since) {
		since = *r.SendAfter
	}
	if since.IsZero() { // it has just been inserted
		since = time.Now()
	}
	m.Headers[contract.HeaderDueSince] = since.UnixMilli()
	if r.Scheduled {
		m.Headers[contract.HeaderScheduled] = true
	}
	return m
}

// WithBody returns a message to the main queue with the body of an earlier message.
func WithBody(t contract.MailType, body []byte, eventID string, attempts int) amqp.Message {
	headers := map[string]any{contract.HeaderAttempt: int32(attempts)}
	if eventID != "" {
		headers[contract.HeaderEventID] = clip(eventID) // a frame holds 128 KB of headers at most
	}
	return amqp.Message{
		Exchange: contract.Exchange, RoutingKey: contract.RoutingKey(t),
		ID: uuid.New().String(), Headers: headers, Body: body,
	}
}

// body is the JSON of requirement M6-07. All but the row's id is for people who look at
// a queue, so a payload that cannot be read only leaves fields empty.
func body(r delivery.Row) []byte {
	var payload struct {
		contract.EventData
		Template string `json:"template"` // of a marketing email or a request
	}
	_ = json.Unmarshal(r.Payload, &payload)
	if r.Type != contract.Marketing && !contract.IsRequestKey(r.DedupeKey) {
		payload.Template = contract.TemplateTicketConfirmed
	}
	body, err := json.Marshal(contract.Message{
		NotificationID: r.ID.String(), DedupeKey: r.DedupeKey, Type: r.Type, Channel: r.Channel,
		To: r.Recipient, Template: payload.Template,
		Data: contract.MessageData{BookingID: r.BookingID, Event: payload.Event, Seats: payload.Seats},
	})
	if err != nil {
		// Strings and a list of strings always encode.
		return OnlyID(r.ID)
	}
	return body
}

// OnlyID is the body of a message that names a row and says nothing else.
func OnlyID(id uuid.UUID) []byte { return []byte(`{"notificationId":"` + id.String() + `"}`) }

// Delayed addresses m to a retry queue of its type, which returns it to the main queue
// after delay.
func Delayed(m amqp.Message, t contract.MailType, delay time.Duration) amqp.Message {
	m.Exchange = contract.RetryExchange(t, delay)
	return m
}

// DeadLetter returns the dead letter of a row, with the reason.
func DeadLetter(r delivery.Row, reason string) amqp.Message {
	m := Message(r)
	m.Exchange = contract.ExchangeDLQ
	m.Headers[contract.HeaderReason] = clip(reason)
	return m
}

// Unreadable returns the dead letter of a message that cannot be decoded, with its
// original body.
func Unreadable(t contract.MailType, body []byte, reason string) amqp.Message {
	return amqp.Message{
		Exchange: contract.ExchangeDLQ, RoutingKey: contract.RoutingKey(t), ID: uuid.New().String(),
		Headers: map[string]any{contract.HeaderReason: clip(reason)}, Body: body,
	}
}

// clip shortens a text from outside, so that it fits into a header.
func clip(s string) string { return logging.Plain(s, 500) }

// RetryDelay returns the shortest of delays that covers wait, or else the longest, after which the
// message is delayed again. delays must be ascending and not empty.
func RetryDelay(delays []time.Duration, wait time.Duration) time.Duration {
	for _, t := range delays {
		if t >= wait {
			return t
		}
	}
	return delays[len(delays)-1]
}

// Broker publishes to RabbitMQ; [amqp.Publisher] is one.
type Broker interface {
	Publish(ctx context.Context, msgs []amqp.Message) []error
}

// Publisher publishes messages until the broker has confirmed them.
type Publisher struct {
	Broker  Broker
	Backoff retry.Backoff
	Log     *slog.Logger
	Count   retry.Counter
}

// Publish returns nil when every message is confirmed and routed, or ctx's error.
func (p Publisher) Publish(ctx context.Context, msgs ...amqp.Message) error {
	left := msgs
	retry := retry.Retrier{Backoff: p.Backoff, Log: p.Log, Count: p.Count}
	return retry.Do(ctx, "publish", nil, func(ctx context.Context) error {
		if len(left) == 0 {
			return nil
		}
		results := p.Broker.Publish(ctx, left)
		if len(results) != len(left) {
			return fmt.Errorf("publisher returned results for %d of %d messages", len(results), len(left))
		}
		var again []amqp.Message
		var first error
		for i, err := range results {
			if err == nil {
				continue
			}
			again = append(again, left[i])
			if first == nil {
				first = err // the others say the same
			}
		}
		left = again
		if first != nil {
			return fmt.Errorf("%d of %d messages: %w", len(left), len(results), first)
		}
		return nil
	})
}
