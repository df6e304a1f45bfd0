package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// malformedEvents is TRAP-2-5 and TRAP-2-6: on both topics and in every queue is something that no
// service writes. Each event is parked with an alert, each message becomes a dead letter, and what is
// behind them continues (A2-12). An event of the known version with unknown members is read (A2-09).
func malformedEvents() Scenario {
	return Scenario{
		Name:       "malformed-events",
		Title:      "events and messages that cannot be decoded or stored arrive among the others",
		Proves:     []string{"A2-12", "TRAP-2-5", "TRAP-2-6"},
		Variants:   []Variant{atLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(everyEmail(), "parked-and-alerted"),
		System:     fast(),
		Load:       Load{Baseline: 20, Bookings: 320, PerSecond: 45},
		FaultNames: []string{"malformed-events"},
		Faults: func(env *Env) []faults.Fault {
			target, r := env.Target.(inner), env.Rand("malformed")
			events, mailEvents, messages := malformedRecords(r, bookingEvent()), malformedRecords(r, mailEvent()), malformedMessages(r)
			return []faults.Fault{faults.NewInputs("malformed-events", 50*time.Millisecond, 4*malformedCount, func(ctx context.Context, n int) (string, error) {
				switch i := n / 4; n % 4 {
				case 0:
					return "mail events", target.ProduceRecord(ctx, target.MailTopic(), mailEvents[i%len(mailEvents)], mailEvents[i%len(mailEvents)])
				case 1:
					return "messages", target.PublishMalformed(ctx, messages[i%len(messages)])
				default: // every second input, so that good events stand between them
					return "events", target.ProduceRecord(ctx, target.Topic(), fmt.Sprint(n), events[(2*i+n%4)%len(events)])
				}
			})}
		},
		Expect: 20 * time.Second,
	}
}

// malformedCount is how many mail events and messages are malformed, and half the number of the events.
const malformedCount = 30

// inner is a target whose topics and queues can be reached.
type inner interface {
	Topic() string
	MailTopic() string
	ProduceRecord(ctx context.Context, topic, key, value string) error
	PublishMalformed(ctx context.Context, m amqp091.Publishing) error
}

// bookingEvent and mailEvent return what a service writes.
func bookingEvent() map[string]any {
	return map[string]any{
		"event_id": "0198c5a2-7c1e-7000-8000-000000000000", "event_type": "BookingConfirmed", "occurred_at": time.Now(),
		"booking_id": "malformed", "generation": 1, "dedupe_key": "ticket:malformed", "version": 1,
		"data": map[string]any{"recipient": "malformed@customers.test"},
	}
}

func mailEvent() map[string]any {
	e := bookingEvent()
	e["event_type"], e["schema"] = "EmailSent", 1
	return e
}

// noise returns n letters that no database compresses.
func noise(r *rand.Rand, n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = byte('a' + r.IntN(26))
	}
	return string(text)
}

// malformedRecords returns records that differ from a valid one in one place, and others. None can be
// decoded and stored.
func malformedRecords(r *rand.Rand, valid map[string]any) []string {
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
		{"event_id", noise(r, 200_000)}, // fits a row, and no message
		{"event_id", "e\x00"},
		{"event_id", 7},
		{"dedupe_key", noise(r, 8<<10)}, // fits a row, and no index
		{"dedupe_key", "ticket:\x00"},
		{"dedupe_key", ""},
		{"booking_id", noise(r, 8<<10)},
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

// malformedMessages returns messages that name no row.
func malformedMessages(r *rand.Rand) []amqp091.Publishing {
	absent := func() []byte { return fmt.Appendf(nil, `{"notificationId":%q}`, drawUUID(r)) }
	return []amqp091.Publishing{
		{MessageId: "\x00", Body: []byte("not JSON")},
		{MessageId: "nul \x00 in the id", Body: absent()},
		{MessageId: noise(r, 255), Body: []byte("{}")},
		{MessageId: "\xff\xfe"},
		{Body: []byte(`{"notificationId":"\u0000"}`)},
		{Body: []byte(`{"notificationId":"00000000-0000-0000-0000-000000000000"}`)},
		{Body: absent(), Headers: amqp091.Table{"x-event-id": "\x00", "x-attempt": "many", "x-reason": noise(r, 8<<10)}},
		{Body: []byte(noise(r, 100<<10))},
		{Body: absent(), ContentType: "text/\x00", Type: "\x1b[2J", Priority: 255, Timestamp: time.Unix(1<<40, 0)},
	}
}

func checkMalformedEvents(c *checking) {
	events, messages := 2*malformedCount, malformedCount
	c.looked(events + messages)
	seen := map[string]int{}
	for _, a := range c.Final.Alerts {
		if a.Kind == "event-parked" {
			seen[a.Key]++
		}
	}
	if len(seen) != events {
		c.find(c.wrongCount("malformed-events", len(seen), events), "", fmt.Sprintf("%d of %d malformed events have an alert", len(seen), events))
	}
	for place, n := range seen {
		if n > 1 {
			c.find(verify.Fail, "", fmt.Sprintf("the record at %s was alerted %d times", place, n))
		}
	}
	if deadLetters := len(c.Final.DLQ); deadLetters != messages {
		c.find(c.wrongCount("malformed-events", deadLetters, messages), "", fmt.Sprintf("%d malformed messages left %d dead letters", messages, deadLetters))
	}
}
