package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// BookingEvent returns what a service writes.
func BookingEvent() map[string]any {
	return map[string]any{
		"event_id": "0198c5a2-7c1e-7000-8000-000000000000", "event_type": "BookingConfirmed", "occurred_at": time.Now(),
		"booking_id": "malformed", "generation": 1, "dedupe_key": "ticket:malformed", "version": 1,
		"data": map[string]any{"recipient": "malformed@customers.test"},
	}
}

// MailEvent returns a valid event of the topic on which the mail service reports.
func MailEvent() map[string]any {
	e := BookingEvent()
	e["event_type"], e["schema"] = "EmailSent", 1
	return e
}

// Noise returns n letters that no database compresses.
func Noise(r *rand.Rand, n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = byte('a' + r.IntN(26))
	}
	return string(text)
}

// MalformedRecords returns records that differ from a valid one in one place, and others. None can be
// decoded and stored.
func MalformedRecords(r *rand.Rand, valid map[string]any) []string {
	records := []string{
		"not JSON at all", "", "\xff\xfe\x00", "null", "[]", "{}", `"ticket"`, "1e400",
		strings.Repeat(`{"data":`, 20_000), `{"event_id":"e3","event_type":"BookingConfirmed","version":1,"booking_id":"b","data":{`,
	}
	version := "version"
	if valid["schema"] != nil {
		version = "schema"
	}
	for _, wrong := range []struct {
		field string
		value any
	}{
		{"event_id", Noise(r, 200_000)}, // fits a row, and no message
		{"event_id", "e\x00"},
		{"event_id", 7},
		{"dedupe_key", Noise(r, 8<<10)}, // fits a row, and no index
		{"dedupe_key", "ticket:\x00"},
		{"dedupe_key", ""},
		{"booking_id", Noise(r, 8<<10)},
		{"booking_id", "b\x00"},
		{"generation", int64(1) << 31},
		{"generation", json.Number("1e400")},
		{"generation", 1.5},
		{"generation", 0},
		{version, 99},
		{version, -1},
		{"event_type", "BookingTeleported"},
		{"occurred_at", "yesterday"},
	} {
		event := maps.Clone(valid)
		event[wrong.field] = wrong.value
		records = append(records, encode(event))
		if event["event_type"] == "BookingConfirmed" && strings.HasSuffix(wrong.field, "_id") {
			event["event_type"] = "BookingCancelled"
			records = append(records, encode(event))
		}
	}
	return records
}

func encode(v any) string {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err) // of a literal in this file
	}
	return string(body)
}

// MalformedMessages returns messages that name no row.
func MalformedMessages(r *rand.Rand) []amqp091.Publishing {
	absent := func() []byte { return fmt.Appendf(nil, `{"notificationId":%q}`, DrawUUID(r)) }
	return []amqp091.Publishing{
		{MessageId: "\x00", Body: []byte("not JSON")},
		{MessageId: "nul \x00 in the id", Body: absent()},
		{MessageId: Noise(r, 255), Body: []byte("{}")},
		{MessageId: "\xff\xfe"},
		{Body: []byte(`{"notificationId":"\u0000"}`)},
		{Body: []byte(`{"notificationId":"00000000-0000-0000-0000-000000000000"}`)},
		{Body: absent(), Headers: amqp091.Table{"x-event-id": "\x00", "x-attempt": "many", "x-reason": Noise(r, 8<<10)}},
		{Body: []byte(Noise(r, 100<<10))},
		{Body: absent(), ContentType: "text/\x00", Type: "\x1b[2J", Priority: 255, Timestamp: time.Unix(1<<40, 0)},
	}
}

// confirmLate confirms a booking two days late: its email may not be sent any more (A2-13).
func (env *Env) confirmLate(ctx context.Context, n int) error {
	id := fmt.Sprint("old-", n)
	topics := env.Parts.Topics
	event := BookingEvent()
	event["event_id"] = id
	event["booking_id"] = id
	event["dedupe_key"] = env.Target.Key(id, 1)
	event["occurred_at"] = time.Now().Add(-48 * time.Hour)
	if err := env.Parts.Bookings.Book(ctx, id, "old@customers.test"); err != nil {
		return err
	}
	return topics.ProduceRecord(ctx, topics.Events, id, encode(event))
}
