package dlq

import (
	"time"

	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
)

// Mail is a row as operators see it: without the body, and with every address
// masked, also in the replies of mail servers (M6-18).
type Mail struct {
	ID           string     `json:"id"`
	DedupeKey    string     `json:"dedupe_key"`
	EventID      string     `json:"event_id,omitempty"`
	BookingID    string     `json:"booking_id,omitempty"`
	Lane         string     `json:"lane"`
	Status       string     `json:"status"`
	Recipient    string     `json:"recipient"`
	Attempts     int        `json:"attempts"`
	Limit        int        `json:"attempt_limit"`
	Error        string     `json:"error,omitempty"` // the last one
	DLQPublished bool       `json:"dead_letter_confirmed"`
	Created      time.Time  `json:"created_at"`
	Changed      time.Time  `json:"changed_at"`
	SentAt       *time.Time `json:"sent_at,omitempty"`
}

// Case is one email with its audit.
type Case struct {
	Mail
	Discarded bool    `json:"discarded"`
	Audit     []Entry `json:"audit"`
}

// View returns a row as operators see it.
func View(r delivery.Row) Mail {
	m := Mail{
		ID: r.ID.String(), DedupeKey: r.DedupeKey, EventID: r.EventIDText(), BookingID: r.BookingID, Lane: r.Type.Lane(), Status: string(r.Status),
		Recipient: logging.Mask(r.Recipient), Attempts: r.Attempts, Limit: r.AttemptLimit,
		DLQPublished: r.DLQPublishedAt != nil, Created: r.CreatedAt, Changed: r.ChangedAt, SentAt: r.SentAt,
	}
	if r.LastError != nil {
		m.Error = logging.Mask(*r.LastError)
	}
	return m
}
