package contract

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Request asks for one notification: the body of POST /notifications, and part of a [RequestEvent].
type Request struct {
	Key         string       `json:"key"` // names the intent: the same key never sends twice
	To          string       `json:"to"`
	Template    string       `json:"template"`
	Data        Fields       `json:"data,omitempty"`
	Channel     Channel      `json:"channel,omitempty"` // empty means EMAIL
	Locale      string       `json:"locale,omitempty"`
	Urgent      bool         `json:"urgent,omitempty"`
	SendAfter   *time.Time   `json:"send_after,omitempty"`
	ExpiresAt   *time.Time   `json:"expires_at,omitempty"`
	Attachments []Attachment `json:"attachments,omitempty"`
	// BookingID ties it to a booking: the cancellation of that Generation, 1 by default, stops it.
	// A reopened booking has no default.
	BookingID  string `json:"booking_id,omitempty"`
	Generation int    `json:"generation,omitempty"`
	// Name is the recipient's, for the header To. ReplyTo is one address, with or without a name.
	Name    string `json:"name,omitempty"`
	ReplyTo string `json:"reply_to,omitempty"`
	// Reference names what it is about, such as an order's number. Several requests may share one.
	Reference string `json:"reference,omitempty"`
}

// MaxRequestBytes limits the JSON of a request: the attachments in base64, and the fields.
const MaxRequestBytes = 8 << 20

const requestPrefix = "request:"

// RequestKey is the dedupe key of a caller's key. No ticket and no campaign has such a key.
func RequestKey(key string) string { return requestPrefix + key }

// IsRequestKey reports whether a dedupe key is that of a request, or of a second sending of one.
func IsRequestKey(dedupeKey string) bool { return strings.HasPrefix(dedupeKey, requestPrefix) }

// callerKey can stand in a path and in a header, and leaves room for the prefix and for ":resend:50".
var callerKey = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:@+=~-]{0,199}$`)

// CheckRequestKey refuses a key that a caller may not use.
func CheckRequestKey(key string) error {
	switch {
	case !callerKey.MatchString(key):
		return errors.New("key must be 1 to 200 letters, digits or characters of ._:@+=~- and begin with a letter or digit")
	case strings.Contains(RequestKey(key), ":resend:"):
		return errors.New(`key must not have "resend:" at its start or after a colon: notifyd send-again makes such keys`)
	}
	return nil
}

// CheckReference refuses a reference that no request can have.
func CheckReference(reference string) error {
	if err := checkID(reference); err != nil {
		return fmt.Errorf("reference %w", err)
	}
	return nil
}

// Type returns the type of the request's row.
func (r Request) Type() MailType {
	switch {
	case r.Channel == SMS && r.Urgent:
		return UrgentTextMessage
	case r.Channel == SMS:
		return TextMessage
	case r.Urgent:
		return Urgent
	default:
		return Transactional
	}
}

// Validate names the first field that makes the request unusable, whatever templates there are.
func (r Request) Validate() error {
	if err := CheckRequestKey(r.Key); err != nil {
		return err
	}
	if err := CheckChannels([]Channel{cmp.Or(r.Channel, Email)}); err != nil {
		return fmt.Errorf("channel %w", err)
	}
	// A pasted address may end in a line break. To stays as it was written, because its digest is stored.
	to := strings.TrimFunc(r.To, func(c rune) bool { return unicode.In(c, unicode.White_Space, unicode.Cf) })
	for _, c := range to {
		if unicode.IsControl(c) {
			return fmt.Errorf("to holds a control character, %U", c)
		}
	}
	for _, f := range [][2]string{{"to", to}, {"template", r.Template}, {"locale", cmp.Or(r.Locale, "en")}, {"booking_id", cmp.Or(r.BookingID, "none")}} {
		if err := checkID(f[1]); err != nil {
			return fmt.Errorf("%s %w", f[0], err)
		}
	}
	if err := CheckReference(cmp.Or(r.Reference, "none")); err != nil {
		return err
	}
	if err := r.Data.check(); err != nil {
		return fmt.Errorf("data: %w", err)
	}
	switch {
	case r.Data.hasNUL():
		return errors.New("data holds the character U+0000, which no database text can")
	case r.Generation < 0 || r.Generation > math.MaxInt32:
		return fmt.Errorf("generation %d is not within 1 and %d", r.Generation, math.MaxInt32)
	case r.Generation != 0 && r.BookingID == "":
		return errors.New("generation needs a booking_id")
	}
	return cmp.Or(r.checkTimes(), checkHeader("name", r.Name), checkHeader("reply_to", r.ReplyTo), r.checkAttachments())
}

func checkHeader(field, value string) error {
	const maxBytes = 4096
	switch {
	case len(value) > maxBytes:
		return fmt.Errorf("%s has %d bytes, the limit is %d", field, len(value), maxBytes)
	case !utf8.ValidString(value):
		return fmt.Errorf("%s is not UTF-8", field)
	case strings.Contains(value, "\x00"):
		return fmt.Errorf("%s holds the character U+0000, which no database text can", field)
	}
	return nil
}

func (r Request) checkTimes() error {
	const lastYear = 2100
	switch {
	case r.SendAfter != nil && r.SendAfter.Year() > lastYear:
		return fmt.Errorf("send_after is later than the year %d", lastYear)
	case r.ExpiresAt != nil && r.ExpiresAt.Year() > lastYear:
		return fmt.Errorf("expires_at is later than the year %d: leave it out", lastYear)
	case r.SendAfter != nil && r.ExpiresAt != nil && !r.ExpiresAt.After(*r.SendAfter):
		return errors.New("expires_at must be later than send_after")
	}
	return nil
}

// CheckExpiry returns an error if the request has expired by now.
func (r Request) CheckExpiry(now time.Time) error {
	if r.ExpiresAt != nil && !r.ExpiresAt.After(now) {
		return fmt.Errorf("expires_at is in the past: it is %s now", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// ErrTooLarge marks a request beyond a limit of size.
var ErrTooLarge = errors.New("too large")

func (r Request) checkAttachments() error {
	if len(r.Attachments) > MaxAttachments {
		return fmt.Errorf("attachments has %d files, the limit is %d", len(r.Attachments), MaxAttachments)
	}
	size := 0
	for i, a := range r.Attachments {
		if len(a.Content) == 0 {
			return fmt.Errorf("attachments[%d].content is empty", i)
		}
		if strings.Contains(a.Filename+a.ContentType+a.ContentID, "\x00") {
			return fmt.Errorf("attachments[%d] has the character U+0000 in its name, type or id", i)
		}
		if !utf8.ValidString(a.Filename + " " + a.ContentType + " " + a.ContentID) {
			return fmt.Errorf("attachments[%d] has a name, type or id that is not UTF-8", i)
		}
		size += len(a.Content)
	}
	if size > MaxAttachmentBytes {
		return fmt.Errorf("%w: attachments have %d bytes, the limit is %d", ErrTooLarge, size, MaxAttachmentBytes)
	}
	return nil
}
