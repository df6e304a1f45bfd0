package bounce

import (
	"slices"
	"strings"

	"mailproof/system/outcome/feedback"
)

// report is what a reader makes of one event or email.
type report struct {
	kind feedback.Kind
	// refs are Message-IDs and other values that may be the email's reference.
	refs []string
	// recipient is the address that the report names. It may be another one, to which the email was forwarded.
	recipient string
	// failed are the addresses at which the delivery failed, if the report tells them from the recipient.
	failed []string
	// eventID tells a repeat from a new report, together with providerID.
	eventID     string
	providerID  string
	detail      string   // in the words of the provider or the server
	deliveredTo []string // the addresses whose mail servers accepted the email
	// date is read only for an acceptance: see [feedback.MayPredate].
	date any
	// mayBeOfRelay is set for a bounce email. A provider's webhook quotes the recipient's own server.
	mayBeOfRelay bool
	// ofOneStream is set for an unsubscribe that covers only the emails of one of the provider's streams.
	ofOneStream bool
}

// kindFor is [feedback.Kind.For] for this report.
func (r report) kindFor(isRecipient func(address string) bool) feedback.Kind {
	return r.kind.For(isRecipient, r.detail, r.failed...)
}

// join leaves out empty texts.
func join(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), ", ")
}
