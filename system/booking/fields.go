package booking

import (
	"cmp"
	"encoding/json"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/platform/httpserver"
)

// created is the answer to a new booking.
type created struct {
	Booking
	// Ignored names the fields of the request that had no effect, such as an attachment.
	Ignored []string `json:"ignored,omitempty"`
}

// readChannel also takes "channel", as a notification has it, and returns the fields without effect.
// With an email address or another value it may be the client's own field, as it was in earlier releases.
func (r *Request) readChannel(fields map[string]json.RawMessage) (ignored []string) {
	var channel string
	_ = json.Unmarshal(fields["channel"], &channel) // then it is named as ignored
	if len(r.Channels) == 0 && strings.EqualFold(channel, string(contract.SMS)) && !strings.Contains(r.Recipient, "@") {
		r.Channels, r.Phone, r.Recipient = []contract.Channel{contract.SMS}, cmp.Or(r.Phone, r.Recipient), ""
		delete(fields, "channel")
	}
	if r.Phone != "" && !goesBy(r.canonical().Channels, contract.SMS) {
		return httpserver.IgnoredFields[Request](fields, "phone")
	}
	return httpserver.IgnoredFields[Request](fields)
}
