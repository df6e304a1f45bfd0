package mail

import (
	"encoding/base64"
	"slices"
	"strings"
)

// literal encodes a subject that looks as if it were encoded (RFC 2047): a mail client would decode
// it, and show another text than the customer's. Package mime encodes only a subject that is not ASCII.
func literal(subject string) string {
	if !strings.Contains(subject, "=?") || !isASCII([]byte(subject)) {
		return subject
	}
	const wordBytes = 39 // so that "Subject: " and one word fit a line of 76 characters
	var words []string
	for part := range slices.Chunk([]byte(subject), wordBytes) {
		words = append(words, "=?UTF-8?b?"+base64.StdEncoding.EncodeToString(part)+"?=")
	}
	return strings.Join(words, " ")
}
