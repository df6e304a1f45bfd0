package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
)

// intent is one of the emails that a customer can ask for. That of a ticket is its generation.
type intent byte

const (
	firstTicket intent = 1 + iota
	secondTicket
	reminder // a request that belongs to the first generation
)

// letters are the events of [schedule.Customers].
var letters = map[rune]struct {
	name       string
	kind       contract.EventType
	generation int // 0: it is about the request
	asks       intent
	cancels    []intent
}{
	'c': {name: "confirmation", kind: contract.BookingConfirmed, generation: 1, asks: firstTicket},
	'x': {name: "cancellation", kind: contract.BookingCancelled, generation: 1, cancels: []intent{firstTicket, reminder}},
	'r': {name: "reopening", kind: contract.BookingReopened, generation: 2, asks: secondTicket},
	'y': {name: "second cancellation", kind: contract.BookingCancelled, generation: 2, cancels: []intent{firstTicket, secondTicket, reminder}},
	'q': {name: "request", kind: contract.NotificationRequested, asks: reminder},
	'z': {name: "request's cancellation", kind: contract.NotificationCancelled, cancels: []intent{reminder}},
}

// topic is Kafka. The key of a record is its booking.
type topic struct {
	records            []*kgo.Record
	letters            map[*kgo.Record]rune
	together           int
	arrived, committed int
}

func newTopic(s schedule) topic {
	t := topic{letters: map[*kgo.Record]rune{}, together: s.Together}
	for i, events := range s.Customers {
		booking := strconv.Itoa(i)
		for _, letter := range events {
			value, _ := json.Marshal(eventOf(booking, letter))
			record := &kgo.Record{Topic: "booking.events", Offset: int64(len(t.records)), Key: []byte(booking), Value: value}
			t.records = append(t.records, record)
			t.letters[record] = letter
		}
	}
	return t
}

// release lets the next records of a customer arrive, or of any customer (-1).
func (t *topic) release(customer int) bool {
	before := t.arrived
	for range 1 + t.together {
		waiting := t.records[t.arrived:]
		i := slices.IndexFunc(waiting, func(r *kgo.Record) bool { return customer < 0 || string(r.Key) == strconv.Itoa(customer) })
		if i < 0 {
			break
		}
		next := waiting[i]
		copy(waiting[1:i+1], waiting[:i])
		waiting[0] = next
		t.arrived++
	}
	return t.arrived > before
}

func (t *topic) describe(from, to int) string {
	var events []string
	for _, r := range t.records[from:to] {
		events = append(events, fmt.Sprintf("the %s of booking %s", letters[t.letters[r]].name, r.Key))
	}
	return strings.Join(events, ", ")
}

// noteCancellations tells the checks what the customers have cancelled, whatever the bridge has made of these records.
func (w *world) noteCancellations(records []*kgo.Record) {
	for _, r := range records {
		for _, cancelled := range letters[w.topic.letters[r]].cancels {
			w.record(string(r.Key), cancelled).cancelled = true
		}
	}
}
