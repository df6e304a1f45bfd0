package render

import (
	"encoding/base64"
	"mime"
	"strings"
	"unicode/utf8"

	"mailproof/system/platform/plaintext"
)

const (
	maxEncodedLine = 76 // characters of a line that has an encoded word (RFC 2047 section 2)
	maxWordBytes   = 39 // so that "Subject: " and one encoded word fit such a line
)

// literal encodes a subject that looks as if it were encoded (RFC 2047): a mail client would decode
// it, and show another text than the customer's. Package mime encodes only a subject that is not ASCII.
func literal(subject string) string {
	if !strings.Contains(subject, "=?") || !plaintext.IsASCII([]byte(subject)) {
		return subject
	}
	return strings.Join(encodedWords(subject), " ")
}

// encodedWords cuts valid UTF-8 between its characters, as RFC 2047 section 5 requires.
func encodedWords(text string) (words []string) {
	for text != "" {
		n := min(len(text), maxWordBytes)
		for n < len(text) && !utf8.RuneStart(text[n]) {
			n--
		}
		words = append(words, "=?UTF-8?b?"+base64.StdEncoding.EncodeToString([]byte(text[:n]))+"?=")
		text = text[n:]
	}
	return words
}

// splitEncodedWord makes shorter words with the same text. Any other word stays whole.
func splitEncodedWord(word string) []string {
	text, err := new(mime.WordDecoder).Decode(word)
	if err != nil || text == "" || !utf8.ValidString(text) {
		return []string{word}
	}
	return encodedWords(text)
}
