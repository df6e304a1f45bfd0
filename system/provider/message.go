package provider

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"strings"
	"time"
	"unicode/utf16"
)

// Message is a rendered email. Its bytes are the same in every attempt.
type Message struct {
	From           string
	To             string
	IdempotencyKey string // the dedupe key, for a provider that knows keys
	Bytes          []byte // RFC 5322 with CRLF, the JSON request of an HTTP API, or the text of an SMS
	// Expires is when the provider must drop an SMS that is still queued; zero: never.
	Expires time.Time
}

// CheckLines rejects a bare CR or LF. Servers disagree about whether it ends a line, so such a body
// can smuggle a second email (RFC 5321 2.3.8).
func CheckLines(b []byte) error {
	if len(b) == 0 {
		return errors.New("the email is empty")
	}
	pairs := bytes.Count(b, []byte("\r\n"))
	if bytes.Count(b, []byte{'\n'}) == pairs && bytes.Count(b, []byte{'\r'}) == pairs && bytes.IndexByte(b, 0) < 0 {
		return nil
	}
	for i, c := range b { // find the position for the error
		switch {
		case c == '\n' && (i == 0 || b[i-1] != '\r'):
			return fmt.Errorf("bare LF at byte %d", i)
		case c == '\r' && (i == len(b)-1 || b[i+1] != '\n'):
			return fmt.Errorf("bare CR at byte %d", i)
		case c == 0:
			return fmt.Errorf("NUL at byte %d", i)
		}
	}
	return nil
}

const maxKey = 256 // the longest key that Resend takes (OB-04)

// CheckKey rejects a key that could not be sent in a header.
func CheckKey(key string) error {
	if key == "" || len(key) > maxKey {
		return fmt.Errorf("dedupe key of %d characters, need 1 to %d", len(key), maxKey)
	}
	if strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("dedupe key: only printable ASCII without spaces may appear in a header")
	}
	if plain, err := new(mime.WordDecoder).DecodeHeader(key); err != nil || plain != key {
		return errors.New("dedupe key: a mail server would decode it (RFC 2047) and read another key")
	}
	return nil
}

// MaxSMS is the longest text that Twilio takes, in UTF-16 code units: an emoji counts twice.
const MaxSMS = 1600

// CheckSMS rejects a text that Twilio would not take.
func CheckSMS(text string) error {
	switch n := len(utf16.Encode([]rune(text))); {
	case n == 0:
		return errors.New("the SMS is empty")
	case n > MaxSMS:
		return fmt.Errorf("the SMS has %d characters, the limit is %d", n, MaxSMS)
	}
	return nil
}
