package contract

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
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
	if jsontext.Value(body).Kind() != jsontext.KindBeginObject {
		return r, errors.New("the request must be a JSON object")
	}
	if err := jsonv2.Unmarshal(body, &r, requestOptions); err != nil {
		return r, requestError(body, err)
	}
	r.Channel = Channel(strings.ToUpper(string(r.Channel)))
	return r, r.Validate()
}

// requestOptions are strict about names. They read values like package json, which has read the requests of every
// release: it accepts half of a surrogate pair, line breaks in base64, and a list of numbers in place of base64.
var requestOptions = jsonv2.JoinOptions(
	json.DefaultOptionsV1(),
	json.ReportErrorsWithLegacySemantics(false),
	jsonv2.MatchCaseInsensitiveNames(false),
	jsonv2.RejectUnknownMembers(true),
	jsontext.AllowDuplicateNames(false),
	jsonv2.WithUnmarshalers(jsonv2.JoinUnmarshalers(jsonv2.UnmarshalFromFunc(decodeData), jsonv2.UnmarshalFromFunc(limitAttachments))),
)

// decodeData allows a repeated name among the template's fields. The last one counts.
func decodeData(in *jsontext.Decoder, data *Fields) error {
	var raw jsontext.Value
	if err := jsonv2.UnmarshalDecode(in, &raw, jsontext.AllowDuplicateNames(true)); err != nil {
		return err
	}
	return data.UnmarshalJSON(raw)
}

// limitAttachments stops a long list before it fills the memory.
func limitAttachments(in *jsontext.Decoder, _ *Attachment) error {
	if _, decoded := in.StackIndex(in.StackDepth()); decoded >= MaxAttachments {
		return fmt.Errorf("too many files, the limit is %d", MaxAttachments)
	}
	return errors.ErrUnsupported // decode it as usual
}

// requestError names the field and the cause. The decoder's own text names types of this program.
func requestError(body []byte, err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		switch {
		case errors.Is(err, jsontext.ErrDuplicateName):
			return nameError("field %.100q appears twice", syntax.JSONPointer)
		case json.Valid(body[:syntax.ByteOffset]):
			return errors.New("the request has text after its closing brace")
		}
		return fmt.Errorf("the request is not JSON after %d bytes: %w", syntax.ByteOffset, syntax.Err)
	}
	wrong, ok := errors.AsType[*jsonv2.SemanticError](err)
	if !ok {
		return err
	}
	field := fieldName(wrong.JSONPointer)
	switch {
	case errors.Is(err, jsonv2.ErrUnknownName):
		return nameError("unknown field %.100q", wrong.JSONPointer)
	case wrong.GoType == reflect.TypeFor[time.Time]():
		return fmt.Errorf("%s must be a time with its zone, such as 2030-01-31T09:00:00Z", field)
	case wrong.Err == nil:
		return fmt.Errorf("%s must not be a JSON %s", field, typeName(wrong.JSONKind))
	case wrong.JSONKind == jsontext.KindNumber: // a fraction, or out of range
		return fmt.Errorf("%s must not be a JSON number %.100s", field, wrong.JSONValue)
	}
	return fmt.Errorf("%s: %w", field, wrong.Err)
}

// nameError formats the last name of a path, after the object that has it.
func nameError(format string, path jsontext.Pointer) error {
	err := fmt.Errorf(format, path.LastToken())
	if path.Parent() == "" {
		return err
	}
	return fmt.Errorf("%s: %w", fieldName(path.Parent()), err)
}

// fieldName turns /attachments/0/content into "attachments: file 1: content". For any other path, it returns the
// request's own field.
func fieldName(path jsontext.Pointer) string {
	names := slices.Collect(path.Tokens())
	if len(names) == 0 {
		return "the request"
	}
	if len(names) == 1 || names[0] != "attachments" {
		return names[0]
	}
	index, _ := strconv.Atoi(names[1])
	names[1] = "file " + strconv.Itoa(index+1)
	return strings.Join(names[:min(len(names), 3)], ": ")
}

func typeName(kind jsontext.Kind) string {
	switch kind {
	case jsontext.KindTrue, jsontext.KindFalse:
		return "bool"
	case jsontext.KindBeginArray:
		return "array"
	case jsontext.KindBeginObject:
		return "object"
	}
	return kind.String()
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
