package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Kafka topics (M6-02, A2-14). Services take the names from their
// configuration; these are the defaults.
const (
	TopicBookingEvents = "booking.events"
	TopicMailEvents    = "mail.events"
)

// EventVersion is the version of an event that every release understands.
const EventVersion = 1

// EventVersionChannels is the version of a booking's confirmation with [Event.Channels]. An
// earlier release parks it, where it would ignore the field and lose the SMS.
const EventVersionChannels = 2

type EventType string

// The events of booking.events.
const (
	BookingConfirmed EventType = "BookingConfirmed"
	BookingCancelled EventType = "BookingCancelled"
	BookingReopened  EventType = "BookingReopened"
)

// Event is the value of one record of booking.events, keyed by booking_id. Data holds
// everything that the email needs (A2-09).
type Event struct {
	EventID    string    `json:"event_id"` // UUIDv7, made when the outbox row is written
	EventType  EventType `json:"event_type"`
	Version    int       `json:"version"`
	OccurredAt time.Time `json:"occurred_at"`
	BookingID  string    `json:"booking_id"`
	Generation int       `json:"generation"` // 1 at first, one more after each reopen
	DedupeKey  string    `json:"dedupe_key"`
	Data       EventData `json:"data"`
	// Channels that the ticket goes by; none means email. DedupeKey is that of the email: see [ChannelKey].
	Channels []Channel `json:"channels,omitempty"`
}

// TicketChannels returns the channels that the ticket goes by.
func (e Event) TicketChannels() []Channel {
	if len(e.Channels) == 0 {
		return []Channel{Email}
	}
	return e.Channels
}

// EventData is what an email is rendered from.
type EventData struct {
	Recipient string   `json:"recipient"`
	Phone     string   `json:"phone,omitempty"` // E.164, for the channel SMS
	Name      string   `json:"name,omitempty"`
	Locale    string   `json:"locale,omitempty"`
	Event     string   `json:"event,omitempty"` // the concert, match or show
	Seats     []string `json:"seats,omitempty"`
	Amount    string   `json:"amount,omitempty"` // decimal, with Currency
	Currency  string   `json:"currency,omitempty"`
}

// To returns the address or the number.
func (d EventData) To(c Channel) string {
	if c == SMS {
		return d.Phone
	}
	return d.Recipient
}

// ErrUndecodable marks an event body that no retry can repair: it is parked
// with its reason while the partition goes on (A2-12).
var ErrUndecodable = errors.New("undecodable event")

// maxEvent is the size of the largest event in bytes. bookingd writes at most 400 KB. The
// wake-up message can be six times as large as the event, and RabbitMQ accepts 16 MB.
const maxEvent = 1 << 20

// DecodeEvent reads and checks one record's value. Every error is [ErrUndecodable].
func DecodeEvent(body []byte) (Event, error) {
	if len(body) > maxEvent {
		return Event{}, fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrUndecodable, len(body), maxEvent)
	}
	var e Event
	if err := json.Unmarshal(body, &e); err != nil {
		return Event{}, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	if err := e.Validate(); err != nil {
		if e.Version <= EventVersion || e.hasKnownVersion() { // another version may need other fields
			err = orMissing(err, body, "version", "event_type", "event_id", "dedupe_key", "booking_id", "generation")
		}
		return e, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	return e, nil
}

func (e Event) hasKnownVersion() bool {
	if e.Version == EventVersionChannels {
		return len(e.Channels) > 0
	}
	return e.Version == EventVersion
}

// Validate names the first field that makes the event unusable, or returns nil.
func (e Event) Validate() error {
	if !e.hasKnownVersion() {
		return fmt.Errorf("version %d is not supported, known are %d, and %d with channels", e.Version, EventVersion, EventVersionChannels)
	}
	if err := checkIDs(e.EventID, e.DedupeKey, e.BookingID, e.Generation); err != nil {
		return err
	}
	// Events of the first form may have any key, as in earlier releases.
	if len(e.Channels) > 0 && (IsRequestKey(e.DedupeKey) || IsRequestKey(e.EventID)) {
		return fmt.Errorf("with channels, dedupe_key and event_id must not begin with %q, which is kept for requests", requestPrefix)
	}
	if err := CheckChannels(e.Channels); err != nil {
		return fmt.Errorf("channels %w", err)
	}
	switch e.EventType {
	case BookingConfirmed, BookingReopened:
		if e.Data.Recipient == "" && slices.Contains(e.TicketChannels(), Email) {
			return errors.New("data.recipient is empty or missing")
		}
		if e.Data.Phone == "" && slices.Contains(e.Channels, SMS) {
			return errors.New("data.phone is empty or missing")
		}
		if strings.Contains(fmt.Sprint(e.Data), "\x00") {
			return errors.New("data holds the character U+0000, which no database text can")
		}
	case BookingCancelled:
	default:
		return fmt.Errorf("event_type %q is not known", e.EventType)
	}
	return nil
}

// maxID is the longest id or key, in bytes: Resend accepts no longer key (OB-04), and ids
// are indexed and appear in headers.
const maxID = 256

// checkIDs names the first value that cannot identify an email in every database, message
// and header.
func checkIDs(eventID, dedupeKey, bookingID string, generation int) error {
	for _, id := range []struct{ field, value string }{{"event_id", eventID}, {"dedupe_key", dedupeKey}, {"booking_id", bookingID}} {
		if err := checkID(id.value); err != nil {
			return fmt.Errorf("%s %w", id.field, err)
		}
	}
	if generation < 1 || generation > math.MaxInt32 {
		return fmt.Errorf("generation %d is not within 1 and %d", generation, math.MaxInt32)
	}
	return nil
}

func checkID(id string) error {
	switch {
	case id == "":
		return errors.New("is empty or missing")
	case len(id) > maxID:
		return fmt.Errorf("has %d bytes, the limit is %d", len(id), maxID)
	case strings.ContainsFunc(id, unicode.IsControl) || !utf8.ValidString(id):
		return errors.New("holds a control character")
	}
	return nil
}

// ValidID reports whether an event may have this booking_id.
func ValidID(id string) bool { return checkID(id) == nil }

// CreatesMail reports whether the event asks for an email.
func (t EventType) CreatesMail() bool { return t == BookingConfirmed || t == BookingReopened }

// MailEventType says what became of a booking's email (A2-14).
type MailEventType string

// The events of mail.events.
const (
	EmailSent          MailEventType = "EmailSent"
	EmailFailed        MailEventType = "EmailFailed"    // dead or expired; a replay may still send it
	EmailCancelled     MailEventType = "EmailCancelled" // none was sent and none will be
	EmailCancelTooLate MailEventType = "EmailCancelTooLate"
	// EmailBounced: it was sent, and the recipient's server gave it back.
	EmailBounced MailEventType = "EmailBounced"
)

// MailEvent is the value of one record of mail.events, keyed by booking_id. Of
// the events of one dedupe key the one with the highest version counts; of two
// with the same version EmailCancelTooLate outweighs EmailSent, and EmailBounced
// both.
type MailEvent struct {
	EventID    string        `json:"event_id"`
	EventType  MailEventType `json:"event_type"`
	Schema     int           `json:"schema"`  // of this JSON, see [EventVersion]
	Version    int64         `json:"version"` // of the email: rises with each transition
	OccurredAt time.Time     `json:"occurred_at"`
	DedupeKey  string        `json:"dedupe_key"`
	BookingID  string        `json:"booking_id"`
	Generation int           `json:"generation"`
	Attempts   int           `json:"attempts"`
	ProviderID string        `json:"provider_id,omitempty"`
	// Replayed, in an EmailFailed, says that an operator gave the failed email more attempts, or made this
	// copy of a booking's email: its outcome is open. It is no type of its own, because earlier readers refuse unknown types.
	Replayed bool `json:"replayed,omitempty"`
}

// DecodeMailEvent reads and checks one record's value. Every error is
// [ErrUndecodable].
func DecodeMailEvent(body []byte) (MailEvent, error) {
	var e MailEvent
	if err := json.Unmarshal(body, &e); err != nil {
		return MailEvent{}, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	if err := e.validate(); err != nil {
		if e.Schema <= EventVersion {
			err = orMissing(err, body, "schema", "version", "event_type", "event_id", "dedupe_key", "booking_id", "generation")
		}
		return e, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	return e, nil
}

func (e MailEvent) validate() error {
	switch {
	case e.Schema < 1 || e.Schema > EventVersion:
		return fmt.Errorf("schema %d is not supported, the newest known is %d", e.Schema, EventVersion)
	case e.Version < 1:
		return fmt.Errorf("version %d is below 1", e.Version)
	}
	if err := checkIDs(e.EventID, e.DedupeKey, e.BookingID, e.Generation); err != nil {
		return err
	}
	switch e.EventType {
	case EmailSent, EmailFailed, EmailCancelled, EmailCancelTooLate, EmailBounced:
		return nil
	default:
		return fmt.Errorf("event_type %q is not known", e.EventType)
	}
}

// TicketKey is the dedupe key of a booking's ticket email: it names the intent
// (OB-06). Generation 1 is "ticket:<booking>", a reopened booking's is
// "ticket:<booking>:v<generation>" (C-10).
func TicketKey(bookingID string, generation int) string {
	if generation <= 1 {
		return "ticket:" + bookingID
	}
	return "ticket:" + bookingID + ":v" + strconv.Itoa(generation)
}

// ChannelKey is the dedupe key of a ticket on one channel: the email keeps the ticket's key, and
// the SMS has "<key>:sms".
func ChannelKey(ticketKey string, c Channel) string {
	if c == SMS {
		return ticketKey + ":sms"
	}
	return ticketKey
}

const TemplateTicketConfirmed = "ticket-confirmed"

// Message is the body of a wake-up message in RabbitMQ (M6-07). A worker reads only
// NotificationID, the id of the row. The other fields are for people who look at a queue.
type Message struct {
	NotificationID string      `json:"notificationId"`
	DedupeKey      string      `json:"dedupeKey"`
	Type           MailType    `json:"type"`
	Channel        Channel     `json:"channel"`
	To             string      `json:"to"`
	Template       string      `json:"template"`
	Data           MessageData `json:"data"`
}

// MessageData is the part of the event that the template shows.
type MessageData struct {
	BookingID string   `json:"bookingId"`
	Event     string   `json:"event,omitempty"`
	Seats     []string `json:"seats,omitempty"`
}

// DecodeMessage reads one message's body.
func DecodeMessage(body []byte) (Message, error) {
	var m Message
	if err := json.Unmarshal(body, &m); err != nil {
		return Message{}, fmt.Errorf("message body: %w", err)
	}
	if m.NotificationID == "" {
		return m, errors.New("message body: notificationId is empty")
	}
	return m, nil
}

// Headers of a message, for people who look at a queue: nothing is decided from them.
const (
	HeaderAttempt = "x-attempt"
	HeaderReason  = "x-reason" // on dead letters: why
	HeaderEventID = "x-event-id"
)

// HeaderDueSince tells a worker how long an email has waited before it claims the row, in milliseconds since 1970.
// A message may lack it.
const HeaderDueSince = "x-due-since"

// HeaderScheduled marks the message of a row that was requested for a later time. Other requests go before it.
const HeaderScheduled = "x-scheduled"

// Headers of an email. The values stay the same over every attempt (OB-03,
// OB-05): a mail server that knows one of them can drop the duplicate.
const (
	MailHeaderDedupeKey            = "X-Dedupe-Key"
	MailHeaderResendIdempotencyKey = "Resend-Idempotency-Key"
)
