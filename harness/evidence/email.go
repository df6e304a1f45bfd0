package evidence

import (
	"hash/fnv"
	"strings"
)

// Email is what a request asks for, as its reader must see it. The history has it, so that a run
// keeps its verdict when the wording of the emails changes.
//
// Each text may contain [TheKey], [TheKeyInURL], [TheSignature], [AnySignature] and [TheRecipient].
type Email struct {
	// Headers by their canonical name, decoded. "" must be absent, and one that is not listed is free.
	// An address is "name <address>" or "address". Content-Type is without its parameters.
	Headers map[string]string `json:"headers"`
	Parts   []string          `json:"parts"` // see [Attempt.Parts]
	Text    string            `json:"text"`  // lines end with \n
	// HTML is the text of each block, in order. The language comes first, as "lang=en". A link is
	// "[address]" and its text.
	HTML []string `json:"html"`

	// Template is the name of its template. If that is one of [Meta.UserTemplates], the subject, Content-Type,
	// Parts, Text and HTML do not apply.
	Template string `json:"template,omitempty"`
	// Values are what the request gives to the template.
	Values []string `json:"values,omitempty"`
	// Files has the [FileSum] of each attachment that a request for a user's template has.
	Files []string `json:"files,omitempty"`
}

// What differs between the emails of one [Email].
const (
	TheKey       = "{the key}"
	TheKeyInURL  = "{the key in a URL}"
	TheRecipient = "{the recipient}"
	// TheSignature is "&sig=" and 32 hex digits, the same in each link of one email. AnySignature may also be missing.
	TheSignature = "{&sig=the signature}"
	AnySignature = "{&sig=the signature, if any}"
)

// Version returns which of the n versions of a campaign's email a recipient gets. Upper and lower
// case make no difference.
func Version(recipient string, n int) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(strings.ToLower(recipient))) // never fails
	return int(h.Sum32()>>8) % n
}
