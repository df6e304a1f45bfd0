package sim

import (
	"time"

	"mailproof/system/contract"
)

// eventOf stands in for bookingd, and for the caller of a request. Like bookingd, it lets [contract.TicketKey] choose a
// ticket's key, so that this function is under test. The checks expect [keyOf].
func eventOf(booking string, letter rune) any {
	e := letters[letter]
	if e.generation == 0 {
		request := contract.Request{Key: booking, BookingID: booking, To: recipientOf(booking), Template: "reminder"}
		return contract.RequestEvent{EventType: e.kind, Version: 1, Notification: request}
	}
	return contract.Event{
		EventID: booking + string(letter), EventType: e.kind, Version: 1, OccurredAt: time.Now(), BookingID: booking,
		Generation: e.generation, DedupeKey: contract.TicketKey(booking, e.generation), Data: contract.EventData{Recipient: recipientOf(booking)},
	}
}
