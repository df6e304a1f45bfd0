package send

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

var (
	// ErrInvalid marks a value that cannot be stored as a request. The error's text names the field. Addresses and
	// templates are checked by monolithd, after the commit.
	ErrInvalid = errors.New("invalid request")
	// ErrConflict marks a key that was used for an email with other values.
	ErrConflict = errors.New("the key was used for another email")
)

// Email has the fields of POST /notifications, except for channel and booking_id. Key, To and Template are required.
type Email struct {
	// Key names the intent, such as "refund-42": 1 to 200 letters, digits or characters of ._:@+=~-.
	Key      string
	To       string // one address, without a name
	Name     string // the recipient's, for the header To
	ReplyTo  string // one address, with or without a name
	Template string
	Locale   string
	// Data has the template's fields. It is nil, or a value that encoding/json writes as an object.
	Data   any
	Urgent bool
	// SendAfter is the earliest time to send it. Zero means at once.
	SendAfter time.Time
	// ExpiresAt is the time from which no attempt starts. Zero means never.
	ExpiresAt   time.Time
	Attachments []Attachment
}

// Attachment is a file in an email.
type Attachment struct {
	Filename    string
	ContentType string // empty: by the extension of Filename
	Content     []byte
	ContentID   string // makes it an inline image, which the HTML shows as cid:ID
}

// Request stores the email in tx. monolithd sends it once tx has committed.
//
// It returns nil, and nothing new is sent, if the key was requested with the same values, or was cancelled before its
// request. If another open transaction has used the key, it waits for that one.
// Its own errors are [ErrInvalid], [ErrConflict] and [ErrNoMonolithd].
func Request(ctx context.Context, tx pgx.Tx, e Email) error {
	r, err := e.request()
	if err != nil {
		return fmt.Errorf("send: %w: %w", ErrInvalid, err)
	}
	err = inSavepoint(ctx, tx, func(store *delivery.Store) error { return storeRequest(ctx, store, r) })
	switch {
	case errors.Is(err, delivery.ErrOtherRequest):
		return fmt.Errorf("send: %w: repeat %q exactly, or use a new key", ErrConflict, e.Key)
	case delivery.IsDataError(err):
		return fmt.Errorf("send: %w: the database cannot store one of its values: %w", ErrInvalid, err)
	case err != nil:
		return fmt.Errorf("send: %w", err)
	}
	return nil
}

func storeRequest(ctx context.Context, store *delivery.Store, r contract.Request) error {
	now, err := store.Now(ctx)
	if err != nil {
		return err
	}
	got, err := store.Request(ctx, r, now, false)
	if err != nil || !got.New {
		return err
	}
	if err := r.CheckExpiry(now); err != nil { // only now, because a repeat may come after the expiry
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return store.Wake(ctx)
}

// request returns the valid request that a POST with these values would make.
func (e Email) request() (contract.Request, error) {
	r := contract.Request{
		Key: e.Key, To: e.To, Name: e.Name, ReplyTo: e.ReplyTo, Template: e.Template, Locale: e.Locale, Urgent: e.Urgent,
		SendAfter: nilIfZero(e.SendAfter), ExpiresAt: nilIfZero(e.ExpiresAt),
	}
	for _, file := range e.Attachments {
		r.Attachments = append(r.Attachments, contract.Attachment(file))
	}
	fields, err := fieldsOf(e.Data)
	if err != nil {
		return r, fmt.Errorf("data: %w", err)
	}
	r.Data = fields
	return r, r.Validate()
}

func fieldsOf(data any) (fields contract.Fields, err error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // the escapes would count against the limit of size
	if err := encoder.Encode(data); err != nil {
		return "", err
	}
	err = fields.UnmarshalJSON(bytes.TrimSpace(text.Bytes()))
	return fields, err
}

func nilIfZero(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
