package contract

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"time"
)

// RequestPayload is the payload of a request's row.
type RequestPayload struct {
	Template string `json:"template"`
	Data     Fields `json:"data,omitempty"`
	// Recipient is an object here and a string in [EventData]. So a release that knows only tickets
	// cannot read this payload, and makes the row DEAD instead of sending it as a ticket.
	Recipient struct {
		Locale string `json:"locale,omitempty"`
	} `json:"recipient"`
	// Attachments is their number. They are in a table of their own.
	Attachments int    `json:"attachments,omitempty"`
	Name        string `json:"name,omitempty"`
	ReplyTo     string `json:"reply_to,omitempty"`
}

// StoredPayload is a [RequestPayload] whose data is encoded already.
type StoredPayload struct {
	RequestPayload
	Data json.RawMessage `json:"data,omitempty"`
}

// digested is the JSON of which a digest is the hash. Digests are stored, and monolithd's SQL function prepare_email
// writes the same bytes. So a later field comes last, and counts only if it is set.
type digested struct {
	Key         string          `json:"key"`
	To          string          `json:"to"`
	Template    string          `json:"template"`
	Data        json.RawMessage `json:"data"`
	Channel     Channel         `json:"channel"`
	Locale      string          `json:"locale,omitempty"`
	Urgent      bool            `json:"urgent,omitempty"`
	SendAfter   *time.Time      `json:"send_after,omitempty"`
	ExpiresAt   *time.Time      `json:"expires_at,omitempty"`
	Attachments []Attachment    `json:"attachments,omitempty"`
	BookingID   string          `json:"booking_id,omitempty"`
	Generation  int             `json:"generation"`
	Name        string          `json:"name,omitempty"`
	ReplyTo     string          `json:"reply_to,omitempty"`
	Reference   string          `json:"reference,omitempty"`
}

// Stored returns the request's digest, and what its row needs to render it. The digest is equal for two requests that
// ask for the same, however their JSON is written.
func (r Request) Stored() (digest []byte, payload StoredPayload, err error) {
	data, err := r.Data.MarshalJSON()
	if err != nil {
		return nil, payload, err
	}
	sum := sha256.New()
	err = json.NewEncoder(sum).Encode(digested{
		Key: r.Key, To: r.To, Template: r.Template, Data: data, Channel: cmp.Or(r.Channel, Email), Locale: r.Locale, Urgent: r.Urgent,
		SendAfter: inUTC(r.SendAfter), ExpiresAt: inUTC(r.ExpiresAt), Attachments: r.Attachments,
		BookingID: r.BookingID, Generation: max(r.Generation, 1), Name: r.Name, ReplyTo: r.ReplyTo, Reference: r.Reference,
	})
	payload.RequestPayload = RequestPayload{Template: r.Template, Attachments: len(r.Attachments), Name: r.Name, ReplyTo: r.ReplyTo}
	payload.Recipient.Locale = r.Locale
	if r.Data != "" {
		payload.Data = data
	}
	return sum.Sum(nil), payload, err
}

func inUTC(t *time.Time) *time.Time {
	if t == nil {
		return nil
	}
	return new(t.UTC())
}
