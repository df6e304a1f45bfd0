package targets

import (
	"bytes"
	"encoding/json"
)

// UserMessage is what a [Notification] says with a template of the user. Its fields are those of the request in
// docs/system/send-notifications.md.
type UserMessage struct {
	Template string `json:"template,omitempty"`
	Locale   string `json:"locale,omitempty"`
	// Data is raw, so that a number keeps its spelling.
	Data        map[string]json.RawMessage `json:"data,omitempty"`
	Attachments []Attachment               `json:"attachments,omitempty"`
}

// Attachment is a file of a [UserMessage].
type Attachment struct {
	Filename    string `json:"filename"`
	Content     []byte `json:"content"`
	ContentType string `json:"content_type,omitempty"`
	ContentID   string `json:"content_id,omitempty"`
}

// scalarsOf returns the texts and numbers of a JSON value, as an email shows them.
func scalarsOf(value json.RawMessage) (all []string) {
	in := json.NewDecoder(bytes.NewReader(value))
	in.UseNumber()
	for {
		token, err := in.Token()
		if err != nil { // the end: the schedule was valid JSON
			return all
		}
		switch scalar := token.(type) {
		case string:
			all = append(all, inOneLine(scalar))
		case json.Number:
			all = append(all, scalar.String())
		}
	}
}
