package contract

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

const (
	maxTicketField = 200 // characters, as in a subject or a name in a header
	maxTicketSeats = 100
	// maxTicketSMS leaves 400 of the 1,600 UTF-16 code units of an SMS to the booking's id and the template's own words.
	maxTicketSMS = 1200
)

// LimitError names a field of a booking that is too large. It holds no value of a field.
type LimitError struct{ Field, Reason string }

func (e *LimitError) Error() string { return e.Field + " " + e.Reason }

// CheckTicket returns the first field of a new booking that is too large for its ticket, or nil. With a phone number,
// the ticket must fit into an SMS.
func (d EventData) CheckTicket() *LimitError {
	if len(d.Seats) > maxTicketSeats {
		return &LimitError{"seats", fmt.Sprintf("must not be more than %d", maxTicketSeats)}
	}
	texts := [][2]string{{"name", d.Name}, {"event", d.Event}, {"amount", d.Amount}, {"currency", d.Currency}}
	for _, seat := range d.Seats {
		texts = append(texts, [2]string{"seats", seat})
	}
	for _, text := range texts {
		if shownLength(text[1]) > maxTicketField {
			return &LimitError{text[0], fmt.Sprintf("must not be longer than %d characters", maxTicketField)}
		}
	}
	all := d.Name + d.Event + d.Amount + d.Currency + strings.Join(d.Seats, ", ")
	if d.Phone != "" && len(utf16.Encode([]rune(all))) > maxTicketSMS {
		return &LimitError{"seats", fmt.Sprintf("do not fit into an SMS: with name, event and price, they must not be longer than %d characters", maxTicketSMS)}
	}
	return nil
}

// shownLength counts neither invisible characters nor repeated white space.
func shownLength(text string) int {
	n := 0
	for _, r := range strings.Join(strings.Fields(text), " ") {
		if !unicode.In(r, unicode.Cc, unicode.Cf) {
			n++
		}
	}
	return n
}
