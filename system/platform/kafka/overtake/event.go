package overtake

import (
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
)

// kind is what an event may do in a backlog.
type kind int

const (
	// ordinary events wait for their turn.
	ordinary kind = iota
	// urgent events overtake unless one of their subjects is blocked.
	urgent
	// cancellation is any record that is not known to be something else.
	cancellation
)

// event is a record with what it names.
type event struct {
	record *kgo.Record
	kind   kind
	// subjects are bookings, dedupe keys and event ids. All but an urgent event block their subjects.
	subjects []string
}

// names are the members of a record's value that can name an email.
type names struct {
	EventType    contract.EventType `json:"event_type"`
	BookingID    string             `json:"booking_id"`
	DedupeKey    string             `json:"dedupe_key"`
	Notification struct {
		Key    string `json:"key"`
		Urgent bool   `json:"urgent"`
	} `json:"notification"`
}

// classify validates only the events that may overtake, because that takes several times as long as reading the names.
func classify(r *kgo.Record) event {
	if r.Attrs.IsControl() {
		return event{record: r, kind: ordinary}
	}
	var n names
	_ = json.Unmarshal(r.Value, &n) // fills what it can read
	switch {
	case n.EventType.CreatesMail():
		return classifyConfirmation(r)
	case n.EventType == contract.NotificationRequested:
		return classifyRequest(r, n)
	default:
		return event{record: r, kind: cancellation, subjects: cancelledBy(r, n)}
	}
}

func classifyConfirmation(r *kgo.Record) event {
	e, err := contract.DecodeEvent(r.Value)
	if err != nil {
		return event{record: r, kind: ordinary}
	}
	return event{record: r, kind: urgent, subjects: []string{bookingSubject(e.BookingID), keySubject(e.DedupeKey), keySubject(e.EventID)}}
}

// classifyRequest leaves the booking out of an ordinary request, or a reminder would block its booking's ticket.
func classifyRequest(r *kgo.Record, n names) event {
	out := event{record: r, kind: ordinary, subjects: []string{requestSubject(n.Notification.Key)}}
	if !n.Notification.Urgent {
		return out
	}
	e, err := contract.DecodeRequestEvent(r.Value)
	if err != nil {
		return out
	}
	out.kind = urgent
	if booking := e.Notification.BookingID; booking != "" {
		out.subjects = append(out.subjects, bookingSubject(booking))
	}
	return out
}

// cancelledBy returns at least what the bridge cancels or holds for a record. The record's key counts because it stands
// in for a name that a malformed body lacks.
func cancelledBy(r *kgo.Record, n names) (subjects []string) {
	if n.EventType != contract.NotificationCancelled {
		subjects = append(subjects, bookingSubject(n.BookingID), keySubject(n.DedupeKey), bookingSubject(string(r.Key)))
	}
	if n.EventType != contract.BookingCancelled {
		subjects = append(subjects, requestSubject(n.Notification.Key), requestSubject(string(r.Key)))
	}
	return subjects
}

// bookingSubject is spelled like the subject of a hold, which Postgres also compares with dedupe keys.
func bookingSubject(id string) string { return keySubject("booking:" + id) }

func requestSubject(key string) string { return keySubject(contract.RequestKey(key)) }

// keySubject is the same for an email, its SMS and its second sendings, because one cancellation can stop them all.
func keySubject(key string) string {
	key, _, _ = strings.Cut(key, ":resend:")
	smsSuffix := contract.ChannelKey("", contract.SMS)
	for strings.HasSuffix(key, smsSuffix) {
		key = strings.TrimSuffix(key, smsSuffix)
	}
	return key
}
