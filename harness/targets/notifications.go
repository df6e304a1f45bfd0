package targets

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"mailproof/harness/evidence"
)

// Notification is a message that another service asks for. Its key decides what it says, unless it
// names a template of the user.
type Notification struct {
	Key, To string
	Terms   evidence.Terms
	// Booking is the one that it reminds of; "" for none.
	Booking string
	// Attachment is the size of its file in bytes; 0 for none.
	Attachment int
	// OneBatch writes its cancellation, or that of its booking, into the Kafka batch of its request.
	OneBatch bool
	// Version counts its replacements.
	Version int
	// Transaction is that of its next call in SQL.
	Transaction Transaction
	UserMessage
}

// DedupeKey is the key of its row.
func (n Notification) DedupeKey() string { return requestKey(n.Key) }

// fields are what the template shows. They differ from key to key, and the code from version to version.
func (n Notification) fields() (name, code, locale string) {
	texts := append(UnusualTexts()[2:], "Zoë Nguyễn", "Ann O'Neil, Jr. &lt;3")
	return texts[drawOf(n.Key, "name")%len(texts)], fmt.Sprintf("%07d", (drawOf(n.Key, "code")+n.Version)%1e7), locales()[drawOf(n.Key, "locale")%len(locales())]
}

// file has every value of a byte, line ends and dots among them.
func (n Notification) file() (name string, data []byte) {
	data = make([]byte, n.Attachment)
	var seed [32]byte
	copy(seed[:], n.Key)
	_, _ = rand.NewChaCha8(seed).Read(data) // never fails
	copy(data, "%PDF\r\n.\r\n\n")
	return []string{"invoice.pdf", "Hóa đơn 12; (final).pdf"}[drawOf(n.Key, "file")%2], data
}

const pdf = "application/pdf"

// attachments are the user's files, and the generated one.
func (n Notification) attachments() []Attachment {
	if n.Attachment == 0 {
		return n.Attachments
	}
	name, content := n.file()
	return append(slices.Clone(n.Attachments), Attachment{Filename: name, Content: content, ContentType: pdf})
}

func (n Notification) request() map[string]any {
	r := map[string]any{"key": n.Key, "to": n.To}
	set := func(field string, value any, present bool) {
		if present {
			r[field] = value
		}
	}
	if n.Template == "" {
		name, code, locale := n.fields()
		r["template"] = CodeTemplate
		r["data"] = map[string]string{"name": name, "code": code}
		set("locale", locale, locale != "")
	} else {
		r["template"] = n.Template
		set("data", n.Data, n.Data != nil)
		set("locale", n.Locale, n.Locale != "")
	}
	files := n.attachments()
	set("channel", "SMS", n.Terms.SMS)
	set("urgent", true, n.Terms.Urgent)
	set("send_after", n.Terms.SendAfter, !n.Terms.SendAfter.IsZero())
	set("expires_at", n.Terms.ExpiresAt, !n.Terms.ExpiresAt.IsZero())
	set("booking_id", n.Booking, n.Booking != "")
	set("attachments", files, len(files) > 0)
	return r
}

// event is the record of an operation.
func (n Notification) event(op string) ([]byte, error) {
	kind, about := "NotificationRequested", n.request()
	if op == "cancel" {
		kind, about = "NotificationCancelled", map[string]any{"key": n.Key}
	}
	return json.Marshal(map[string]any{"event_type": kind, "version": 1, "notification": about})
}
