package contract

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// DecodeRequest reads and checks a request. Unlike an event it must have no unknown field: with a
// misspelt send_after, the message would go at once.
func DecodeRequest(body []byte) (Request, error) {
	var r Request
	if !utf8.Valid(body) {
		return r, errors.New("the request is not UTF-8")
	}
	err := eachMember(body, "the request", map[string]any{
		"key": &r.Key, "to": &r.To, "template": &r.Template, "data": &r.Data, "channel": &r.Channel, "locale": &r.Locale,
		"urgent": &r.Urgent, "send_after": &r.SendAfter, "expires_at": &r.ExpiresAt, "attachments": (*attachments)(&r.Attachments),
		"booking_id": &r.BookingID, "generation": &r.Generation, "name": &r.Name, "reply_to": &r.ReplyTo, "reference": &r.Reference,
	})
	if err != nil {
		return r, err
	}
	r.Channel = Channel(strings.ToUpper(string(r.Channel)))
	return r, r.Validate()
}

type attachments []Attachment

func (list *attachments) UnmarshalJSON(raw []byte) error {
	var items []json.RawMessage
	if err := json.Unmarshal(raw, &items); err != nil {
		return err
	}
	if len(items) > MaxAttachments {
		return fmt.Errorf("%d files, the limit is %d", len(items), MaxAttachments)
	}
	for i, item := range items {
		var a Attachment
		fields := map[string]any{"filename": &a.Filename, "content_type": &a.ContentType, "content": &a.Content, "content_id": &a.ContentID}
		if err := eachMember(item, "a file", fields); err != nil {
			return fmt.Errorf("file %d: %w", i+1, err)
		}
		*list = append(*list, a)
	}
	return nil
}

// eachMember decodes each member of one JSON object into its place. Every error names the member.
func eachMember(raw []byte, what string, places map[string]any) error {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if first, err := dec.Token(); err != nil || first != json.Delim('{') {
		return fmt.Errorf("%s must be a JSON object", what)
	}
	seen := map[string]bool{}
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return fmt.Errorf("%s is not JSON: %w", what, err)
		}
		name, _ := token.(string)
		place, known := places[name]
		switch {
		case !known:
			return fmt.Errorf("unknown field %.100q", name)
		case seen[name]:
			return fmt.Errorf("field %q appears twice", name)
		}
		seen[name] = true
		if err := dec.Decode(place); err != nil {
			return memberError(name, place, err)
		}
	}
	if _, err := dec.Token(); err != nil {
		return fmt.Errorf("%s is not JSON: its closing brace is missing", what)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s has text after its closing brace", what)
	}
	return nil
}

func memberError(name string, place any, err error) error {
	if _, isTime := place.(**time.Time); isTime {
		return fmt.Errorf("%s must be a time with its zone, such as 2030-01-31T09:00:00Z", name)
	}
	_, isBytes := place.(*[]byte)
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok && isBytes { // encoding/json wraps it in a type error
		return fmt.Errorf("%s: %w", name, corrupt)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text names types of this program
		return fmt.Errorf("%s must not be a JSON %.100s", name, wrong.Value)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// The events of booking.events that any service may write.
const (
	NotificationRequested EventType = "NotificationRequested"
	NotificationCancelled EventType = "NotificationCancelled"
)

// RequestEvent is a [Request], or its cancellation, as a Kafka record.
type RequestEvent struct {
	EventType  EventType `json:"event_type"`
	Version    int       `json:"version"`
	OccurredAt time.Time `json:"occurred_at,omitzero"` // zero: the time of the record
	// Notification has only its Key in a cancellation.
	Notification Request `json:"notification"`
}

// IsRequestEvent reports whether a record's value is for [DecodeRequestEvent], not for [DecodeEvent].
func IsRequestEvent(body []byte) bool {
	var e struct {
		EventType EventType `json:"event_type"`
	}
	if !bytes.Contains(body, []byte("Notification")) || json.Unmarshal(body, &e) != nil {
		return false
	}
	return e.EventType == NotificationRequested || e.EventType == NotificationCancelled
}

// DecodeRequestEvent reads and checks one record's value. Every error is [ErrUndecodable].
func DecodeRequestEvent(body []byte) (RequestEvent, error) {
	e, err := decodeRequestEvent(body)
	if err != nil {
		return e, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	return e, nil
}

func decodeRequestEvent(body []byte) (e RequestEvent, err error) {
	if len(body) > maxEvent {
		return e, fmt.Errorf("it has %d bytes, the limit is %d", len(body), maxEvent)
	}
	var outer struct {
		RequestEvent
		Notification json.RawMessage `json:"notification"`
	}
	if err := json.Unmarshal(body, &outer); err != nil {
		return e, err
	}
	e = outer.RequestEvent
	switch {
	case e.Version != EventVersion:
		return e, orMissing(fmt.Errorf("version %d is not supported, known is %d", e.Version, EventVersion), body, "version")
	case outer.Notification == nil:
		return e, errors.New("notification is missing")
	case e.EventType == NotificationRequested:
		e.Notification, err = DecodeRequest(outer.Notification)
	case e.EventType == NotificationCancelled: // whatever else it has, it must take effect
		var named struct {
			Key string `json:"key"`
		}
		err = json.Unmarshal(outer.Notification, &named)
		e.Notification.Key, err = named.Key, cmp.Or(err, CheckRequestKey(named.Key))
	default:
		return e, fmt.Errorf("event_type %q is not known", e.EventType)
	}
	if err != nil {
		return e, fmt.Errorf("notification: %w", err)
	}
	return e, nil
}
